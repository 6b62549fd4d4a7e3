/** Tests how the leases that start in one tick are batched into `Started` messages. */
import { expect, test } from "vitest";
import { CapabilityState } from "../../../../../sidecar/work/worker/capability-state.ts";
import type { HeldLease } from "../../../../../sidecar/work/worker/held-lease.ts";
import { firstDelivery } from "../capability-rig.ts";
import { rigContract } from "../../../../support/demand-rig.ts";
import { poolOptions } from "../../../../support/engine-options.ts";

function stateOfLeases(...phases: readonly ("joined" | "asking")[]) {
  const state = new CapabilityState(
    { name: "resize", contract: rigContract, options: poolOptions() },
    { self: { nodeId: "worker-0", incarnation: 3 }, random: { next: () => 0.5 } },
  );
  const targets = phases.map((phase, index) => ({ channel: { id: index + 1, phase } }));
  const lease = (sequence: number, place = 0): HeldLease =>
    ({ target: targets[place], wire: firstDelivery(sequence) }) as unknown as HeldLease;
  const named = (): number[][] =>
    state.takeEffects().flatMap((effect) => {
      if (effect.type !== "send" || effect.message.kind.case !== "started") return [];
      return [[effect.channelId, effect.message.kind.value.leases.length]];
    });
  return { state, lease, named };
}

test("more than 1,000 leases that start in one tick are split over messages", () => {
  const { state, lease, named } = stateOfLeases("joined");
  for (let sequence = 1; sequence <= 2_001; sequence++) state.sendStarted(lease(sequence));
  expect(named()).toEqual([
    [1, 1_000],
    [1, 1_000],
    [1, 1],
  ]);
});

test("started leases are batched into one message per channel and tick", () => {
  const { state, lease, named } = stateOfLeases("joined", "joined");
  state.sendStarted(lease(1, 0));
  state.sendStarted(lease(1, 1));
  state.sendStarted(lease(2, 0));
  expect(named()).toEqual([
    [1, 2],
    [2, 1],
  ]);
  state.sendStarted(lease(3, 0));
  expect(named()).toEqual([[1, 1]]);
});

test("nothing is sent on a channel until its Hello gets a response", () => {
  const { state, lease, named } = stateOfLeases("asking");
  state.sendStarted(lease(1));
  expect(named()).toEqual([]);
});
