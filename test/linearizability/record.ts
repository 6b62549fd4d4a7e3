/** Records a history of programs that use the SDK, with 3 real sidecars and 3 relief processes. */
import { spawn } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { SessionCacheManager } from "../../sidecar/sdk/index.ts";
import type { SessionEntry } from "../../sidecar/sdk/sessions/managed-sessions.ts";
import { startSidecars } from "../bench/sidecars.ts";
import { eventually } from "../support/eventually.ts";
import { tierManifest } from "../support/manifests.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import type { Action, Operation } from "./history.ts";

const fronts = ["web-a", "web-b", "web-c"];
const keys = ["a", "b", "c"];

/** Six programs each make `callsEach` calls. Like a load balancer, they choose a front for each. */
export async function recordHistory(callsEach: number, seed: number): Promise<Operation[]> {
  const manifest = tierManifest(({ spec }) => {
    spec.front.selector = { matchExpressions: [{ key: "app", operator: "In", values: fronts }] };
    spec.relief = {};
  });
  const sidecars = await startSidecars(
    (program, args) => spawn(program, args, { stdio: "ignore" }),
    {
      programs: fronts,
      manifests: [manifest],
      flags: ["--relief", "3"],
    },
  );
  const tier = String(manifest.metadata.name);
  const managers = sidecars.socketPaths.map(
    (socketPath) => new SessionCacheManager({ sidecar: { socketPath, tier } }),
  );
  try {
    // A history without cache hits would show little.
    const isCaching = async (sessions: SessionCacheManager): Promise<boolean> => {
      await sessions.set("ready", "1");
      return sessions.getLocal("ready") instanceof Buffer;
    };
    for (const sessions of managers) await eventually(() => isCaching(sessions));
    const random = new SeededRandom(seed);
    const programs = ["p", "q", "r", "s", "t", "u"].map((client) =>
      runProgram(managers, { client, callsEach }, random.fork()),
    );
    return (await Promise.all(programs))
      .flat()
      .toSorted((one, other) => one.startMs - other.startMs);
  } finally {
    await Promise.all(managers.map((sessions) => sessions.close()));
    await sidecars.close();
  }
}

async function runProgram(
  managers: readonly SessionCacheManager[],
  { client, callsEach }: { readonly client: string; readonly callsEach: number },
  random: SeededRandom,
): Promise<Operation[]> {
  const history: Operation[] = [];
  const lastRead = new Map<string, SessionEntry | undefined>();
  /** @param action its result is completed by `call`, unless that fails. */
  const record = async (key: string, action: Action, call: () => Promise<Partial<Action>>) => {
    const startMs = performance.now();
    const result = await call().catch(() => undefined);
    if (result === undefined && action.kind === "get") return;
    const endMs = result === undefined ? null : performance.now();
    history.push({ ...action, ...result, key, client, startMs, endMs } as Operation);
  };
  for (let count = 0; count < callsEach; count += 1) {
    // A write is followed at once by a read of its key, as after a redirect.
    const last = history.at(-1);
    const written = last?.kind === "get" ? undefined : last?.key;
    if (written === undefined) await delay(random.integer(0, 20));
    const [sessions, key] = [random.pick(managers), written ?? random.pick(keys)];
    const [value, roll] = [`${client}${count}`, random.next()];
    if (written !== undefined || roll < 0.6) {
      await record(key, { kind: "get", value: null }, async () => {
        lastRead.set(key, await sessions.getEntry(key));
        return { value: lastRead.get(key)?.value.toString() ?? null };
      });
    } else if (roll < 0.85) {
      const read = lastRead.get(key);
      const expected = read?.value.toString() ?? null;
      await record(key, { kind: "cas", expected, value, succeeded: false }, async () => ({
        succeeded: (await sessions.compareAndSet(key, read?.version, value)) !== undefined,
      }));
    } else if (roll < 0.95) {
      await record(key, { kind: "put", value }, () => sessions.set(key, value).then(() => ({})));
    } else await record(key, { kind: "delete" }, () => sessions.delete(key).then(() => ({})));
  }
  return history;
}
