import { describe } from "vitest";
import { testContract } from "../../relief/backend-contract.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { hasValkey, startValkey, startValkeyCluster } from "../../support/valkey-servers.ts";

describe("sessions stored in the relief pods, behind a relay", () =>
  testContract(() => Promise.resolve({}), 1));

skipUnless(hasValkey(), "needs redis-server")("sessions stored in Redis, behind a relay", () =>
  testContract(async (onEnd) => {
    const { port } = await startValkey([], { onEnd });
    return { valkey: { address: `redis://127.0.0.1:${port}` } };
  }, 1),
);

skipUnless(hasValkey(), "needs redis-server")(
  "sessions stored in a Redis cluster with replicas",
  () =>
    testContract(async (onEnd) => {
      const [first] = await startValkeyCluster(onEnd);
      return { valkey: { address: `redis://127.0.0.1:${first?.port}`, cluster: true } };
    }),
);
