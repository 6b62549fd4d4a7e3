/** Overload: the relief pods get slow processors, and one front sends far more than they can do. */
import { leadMs } from "../../../sidecar/sessions/protocol/timing.ts";
import { partitionOf } from "../../../sidecar/sessions/store/records/index.ts";
import type { Front } from "./front.ts";
import type { ReliefPods, Simulation } from "./relief-pods.ts";

/** What the writes of a burst have come to. */
export interface BurstFacts {
  stored: number;
  refused: number;
}

const keyCount = 200;

/**
 * Keeps 300 to 1,500 writes in flight until `untilMs`. Each must be stored or refused, and the tier
 * must go on storing. The caller checks that no primary changes, except for a straggler.
 */
export function startBurst(
  simulation: Simulation,
  { tier, front }: { readonly tier: ReliefPods; readonly front: Front },
  untilMs: number,
): BurstFacts {
  const { world, random, fail } = simulation;
  const facts = { stored: 0, refused: 0 };
  const keys = keysOf(simulation);
  const stepMs = random.pick([1, 2]);
  for (const { process } of tier.all) process.stepMs = stepMs * (0.75 + random.next() / 2);
  const write = (): void => {
    if (world.nowMs >= untilMs) return;
    const call = {
      type: "write",
      key: random.pick(keys),
      session: { value: Buffer.of(1) },
    } as const;
    front.call(call, ({ type }) => {
      if (type === "unknown") fail("overload", "a write has an unknown outcome");
      facts[type === "session" ? "stored" : "refused"] += 1;
      write();
    });
  };
  for (let count = random.integer(300, 1_500); count > 0; count -= 1) write();
  world.at(untilMs, () => {
    for (const { process } of tier.all) process.stepMs = 0;
    if (facts.stored < keyCount) fail("overload", `only ${facts.stored} writes were stored`);
  });
  return facts;
}

/** The owner that has fallen far behind as a backup, if the other owners have kept up. */
export function stragglerOf(tier: ReliefPods, partition: number): string | undefined {
  // A heartbeat waits in the backlog, and then its votes do, beside the pod's own calls.
  const lagging = tier.ownersOf(partition).filter(({ maxLagMs }) => maxLagMs > leadMs / 3);
  return lagging.length === 1 ? lagging[0]?.process.name : undefined;
}

/** Only the partitions of the programs' keys have primaries. */
function keysOf({ partitions }: Simulation): string[] {
  const keys: string[] = [];
  for (let index = 0; keys.length < keyCount; index += 1) {
    if (partitions.includes(partitionOf(`burst-${index}`))) keys.push(`burst-${index}`);
  }
  return keys;
}
