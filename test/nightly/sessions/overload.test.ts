/** Real relief processes with a small part of a core each. */
import { expect, onTestFinished, test } from "vitest";
import { SessionCacheManager } from "../../../clients/typescript/index.ts";
import { limitCpu } from "../../support/cpu-limit.ts";
import { eventually } from "../../support/eventually.ts";
import { isRoot, skipUnless } from "../../support/skip-unless.ts";
import { TierProcesses } from "../../support/tier-processes.ts";
import { WriteLoad } from "../../support/write-load.ts";

async function storing(load: WriteLoad, count: number): Promise<void> {
  for (const goal = load.stored + count; load.stored < goal;) {
    const step = Math.min(goal, load.stored + 1_000);
    await eventually(() => load.stored >= step, { what: `${step} stored writes` });
  }
}

/** The processes are warm when the limit begins. They are probed as often as by a kubelet. */
async function startTier(reliefs: number) {
  const tier = await TierProcesses.start({ fronts: 2, reliefs, isDirect: true, probeMs: 2_000 });
  const clients = tier.fronts.map((it) => new SessionCacheManager({ sidecar: tier.sidecarOf(it) }));
  onTestFinished(async () => {
    await Promise.all(clients.map((it) => it.close()));
    tier.close();
  });
  await tier.balanced();
  const warming = new WriteLoad(clients, { inFlight: 32 });
  await storing(warming, 10_000);
  await warming.stop();
  return { tier, clients, pids: tier.reliefs.map((it) => tier.pidOf(it)) };
}

const timeout = 300_000;

/** @returns the errors of writes with an unknown outcome, and the number of new terms. */
async function burst(inFlight: number, millicores: number) {
  const { tier, clients, pids } = await startTier(3);
  const terms = async (): Promise<number> => {
    const counts = tier.reliefs.map((it) => tier.metricOf(it, "spillway_relief_terms_total"));
    return (await Promise.all(counts)).reduce((sum, it) => sum + it);
  };
  const before = await terms();
  using _limit = limitCpu(pids, millicores);
  const load = new WriteLoad(clients, { inFlight });
  await storing(load, 15_000);
  await load.stop();
  return { unknown: [...new Set(load.unknown)], newTerms: (await terms()) - before };
}

const withCgroups = skipUnless(isRoot(), "it needs root for cgroups");

// At a tenth of a slow core, compiling and collecting garbage can pause a pod for a whole lead.
withCgroups("at a quarter of a core", () => {
  test("a burst of 1500 writes deposes nobody", { timeout }, async () => {
    expect(await burst(1_500, 250)).toEqual({ unknown: [], newTerms: 0 });
  });
});

withCgroups("at a tenth of a core", () => {
  test.each([1_500, 12_000])(
    "a burst of %i writes leaves no outcome unknown",
    { timeout },
    async (inFlight) => expect((await burst(inFlight, 100)).unknown).toEqual([]),
  );

  test("a scale-in from 5 to 3 at 150 writes a second leaves no outcome unknown", {
    timeout,
  }, async () => {
    const { tier, clients, pids } = await startTier(5);
    using _limit = limitCpu(pids, 100);
    const load = new WriteLoad(clients, { perSecond: 150 });
    await storing(load, 300);
    await tier.resize(3);
    await storing(load, 750);
    await load.stop();
    expect(load.unknown).toEqual([]);
  });
});
