import { describe } from "vitest";
import { skipUnless } from "../support/skip-unless.ts";
import { hasValkey, startValkey } from "../support/valkey-servers.ts";
import { testContract } from "./backend-contract.ts";

describe("sessions stored in the relief pods", () => testContract(() => Promise.resolve({})));

skipUnless(hasValkey(), "needs redis-server")("sessions stored in Redis", () =>
  testContract(async (onEnd) => {
    const { port } = await startValkey([], { onEnd });
    return { valkey: { address: `redis://127.0.0.1:${port}` } };
  }),
);
