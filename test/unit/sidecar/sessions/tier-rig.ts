/** Runs the session tiers of a node on real shared memory, with fake time. */
import { dirname } from "node:path";
import { onTestFinished } from "vitest";
import type { Result } from "../../../../sidecar/refusals/refusal.ts";
import type { TierSessions } from "../../../../sidecar/sessions/service/session-service.ts";
import { Tiers } from "../../../../sidecar/sessions/tiers.ts";
import { Health, realTimers, silentLogger } from "../../../../runtime/index.ts";
import { FakeTime } from "../../../support/fake-time.ts";
import { singleNodeNetwork } from "../peers/single-node-network.ts";
import { shmTable } from "../../../support/shm-folder.ts";
import { tierResource, type TierSpec } from "./tier-resource.ts";

/** Tiers of this configuration; closed when the test ends. */
export async function tierRig(specs: readonly TierSpec[] = [{}], folder = dirname(shmTable())) {
  const time = new FakeTime();
  const health = new Health();
  const logged: object[] = [];
  const record = (fields: object): void => void logged.push(fields);
  const logger = { ...silentLogger, info: record, warn: record };
  const timers = specs.some(({ isShared }) => isShared) ? realTimers : time;
  const network = singleNodeNetwork(folder, timers, logger);
  const tiers = new Tiers({ folder, timers, health, logger, network });
  onTestFinished(() => tiers.close());
  const configure = (...changed: TierSpec[]): Promise<void> =>
    tiers.configure(changed.map(tierResource));
  await configure(...specs);
  const sessions = (tier = "web"): TierSessions => valueOf(tiers.sessions(tier));
  const write = (id: string, text: string, rest = {}) =>
    sessions().write(id, { value: Buffer.from(text), ...rest });
  const read = async (id: string): Promise<string> => {
    const found = await sessions().read(id);
    return found.ok ? Buffer.from(found.value.value).toString("utf8") : found.refusal.code;
  };
  return { tiers, sessions, time, health, logged, folder, configure, write, read };
}

/** The value of a call that was not refused. */
export function valueOf<T>(result: Result<T>): T {
  if (result.ok) return result.value;
  throw new Error(`${result.refusal.code}: ${result.refusal.detail}`);
}
