/**
 * A tier with 100 fronts, beside one with 2. Every front is a real sidecar, and has cache entries
 * from all relief pods. Nobody reads them, so the front is idle and renews no leases. Unlike a
 * sidecar in a cluster, it has no control stream to an operator.
 *
 * In each tier one program writes as in writes.ts, and the other fronts are idle. Their CPU time
 * does not depend on the writes and has a goal of its own, so the CPU time of a write is that of
 * all processes, less what they use in the same time without writes. The sum is reported too.
 *
 * On a small machine a relief pod may get no CPU for a second while 100 sidecars start.
 * Calls then fail. They are counted, and repeated as a program would repeat them.
 */
import { setTimeout as delay } from "node:timers/promises";
import { SdkError } from "../../../clients/typescript/index.ts";
import { eventually } from "../../support/eventually.ts";
import { cpuTimeUs } from "../cpu-time.ts";
import { ratio } from "../report.ts";
import { Fleet } from "./fleet.ts";
import { forEachIndex } from "./load.ts";
import { activeId, measureCpu, type Part, sdkClient, sessionValue } from "./part.ts";

const inFlight = 64;
/** Enough that each relief pod is the primary of one. */
const sessionsOfFront = 32;
const idleFront = "resting front, CPU";
const writeCpu = "writes at one front, CPU without idle time";

/** The cost of fronts that take no part in a write. */
export const measureFronts: Part = async (plan, figures, progress) => {
  progress(`starting ${String(plan.manyFronts)} sidecars, each with about 50 MB of memory`);
  await using few = await Fleet.start({ fronts: 2, entryCount: 4_000 });
  const small = await prepare(few, plan.warmCalls);
  await using many = await Fleet.start({ fronts: plan.manyFronts, entryCount: 4_000 });
  const tiers = [small, await prepare(many, plan.warmCalls)] as const;
  progress(`warm: ${JSON.stringify({ "relief pods": many.reliefPids })}`);
  await delay(plan.restMs);
  const load = { inFlight, durationMs: plan.durationMs };
  for (let round = 0; round < plan.rounds; round += 1) {
    const idle = tiers.map((tier) => ({ tier, read: idleMeter(tier.fleet) }));
    await delay(3 * plan.durationMs);
    for (const { tier, cores } of idle.map((it) => ({ ...it, cores: it.read() }))) {
      const { system, client, write } = tier;
      figures.add(idleFront, system, "% of a core", 100 * cores.front);
      figures.add("idle relief pod, CPU", system, "% of a core", 100 * cores.relief);
      const pids = { program: [process.pid], ...client.pids };
      const { perSecond, cpuUs } = await measureCpu(pids, load, write);
      figures.add("writes at one front", system, "writes/s", perSecond);
      figures.add("writes at one front, CPU", system, "µs/write", cpuUs);
      figures.add(writeCpu, system, "µs/write", cpuUs - (cores.all * 1e6) / perSecond);
    }
  }
  for (const { system, fleet, readAll, failures } of tiers) {
    // A front renews its leases for 5 s after a read. The misses take long, and the hits do not.
    await readAll();
    await readAll();
    const read = idleMeter(fleet);
    await delay(4 * plan.durationMs);
    const { front, relief } = read();
    figures.add("front that renews its leases, CPU", system, "% of a core", 100 * front);
    figures.add("relief pod that renews leases, CPU", system, "% of a core", 100 * relief);
    figures.add("failed calls, warm-up included", system, "calls", failures());
  }
  const [{ system: fewName }, { system }] = tiers;
  const value = figures.median(writeCpu, system) / figures.median(writeCpu, fewName);
  return [
    ratio(`${system}: CPU of a write ÷ with 2 fronts`, value, "<= 1.3"),
    ratio(`${system}: resting front, % of a core`, figures.median(idleFront, system), "<= 0.5"),
  ];
};

async function prepare(fleet: Fleet, warmCalls: number) {
  const client = sdkClient(fleet, await fleet.connect(0));
  let failures = 0;
  const repeated = (call: () => Promise<unknown>) =>
    call().catch((error: unknown) => {
      if (!(error instanceof SdkError) || error.code !== "SESSIONS_AWAY") throw error;
      failures += 1;
      return eventually(() => call().then(() => true), { what: "a repeated call" });
    });
  const write = (index: number) => repeated(() => client.set(activeId(index), sessionValue));
  const reads: (() => Promise<unknown>)[] = [];
  await forEachIndex(fleet.frontPids.length - 1, 2, async (index) => {
    const sessions = await fleet.connect(index + 1);
    const ids = Array.from({ length: sessionsOfFront }, (_, it) => [index, it].join("-"));
    await Promise.all(ids.map((id) => repeated(() => sessions.set(id, sessionValue))));
    reads.push(() => Promise.all(ids.map((id) => repeated(() => sessions.get(id)))));
  });
  await forEachIndex(warmCalls, inFlight, write);
  const readAll = async () => {
    for (const read of reads) await read();
  };
  const system = `${String(fleet.frontPids.length)} fronts`;
  return { system, fleet, client, write, readAll, failures: () => failures };
}

/** @returns a function that gives the CPU use since this call, in cores: means, and the sum. */
function idleMeter(fleet: Fleet): () => { front: number; relief: number; all: number } {
  const meterOf = (pids: readonly number[]) => {
    const startUs = cpuTimeUs(pids);
    const startMs = performance.now();
    return () => (cpuTimeUs(pids) - startUs) / ((performance.now() - startMs) * 1_000);
  };
  const idleFronts = fleet.frontPids.slice(1);
  const fronts = meterOf(idleFronts);
  const reliefs = meterOf(fleet.reliefPids);
  return () => {
    const front = fronts() / idleFronts.length;
    const relief = reliefs() / fleet.reliefPids.length;
    return {
      front,
      relief,
      all: front * fleet.frontPids.length + relief * fleet.reliefPids.length,
    };
  };
}
