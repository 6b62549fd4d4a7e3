import { describe } from "vitest";
import { testContract } from "../../relief/backend-contract.ts";
import { customStore, reliefPods, valkey, valkeyCluster } from "../../relief/backends.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { hasValkey } from "../../relief/valkey-servers.ts";

const withRedis = skipUnless(hasValkey(), "needs redis-server");
const large = { revocations: 500, interleavings: 30 };

describe("sessions stored in the relief pods", () => testContract(reliefPods, large));
withRedis("sessions stored in Redis", () => testContract(valkey, large));
describe("sessions stored in a custom store", () => testContract(customStore, large));

describe("sessions stored in the relief pods, behind a relay and without `redis`", () =>
  testContract({ ...reliefPods, hasRedis: false }, { relays: 1 }));
withRedis("sessions stored in Redis, behind a relay", () => testContract(valkey, { relays: 1 }));
withRedis("sessions stored in a Redis cluster with replicas", () => testContract(valkeyCluster));
