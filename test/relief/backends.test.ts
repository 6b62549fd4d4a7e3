import { describe } from "vitest";
import { skipUnless } from "../support/skip-unless.ts";
import { hasValkey } from "./valkey-servers.ts";
import { testContract } from "./backend-contract.ts";
import { customStore, reliefPods, valkey } from "./backends.ts";

const withRedis = skipUnless(hasValkey(), "needs redis-server");

describe("sessions stored in the relief pods", () => testContract(reliefPods));
withRedis("sessions stored in Redis", () => testContract(valkey));
describe("sessions stored in a custom store", () => testContract(customStore));
