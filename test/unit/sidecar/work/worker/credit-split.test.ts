/** A worker splits its credit; idle credit flows to whoever has work. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { CreditSplit } from "../../../../../sidecar/work/worker/credit-split.ts";
import { outstandingOf, type PoolChannel } from "../../../../../sidecar/work/worker/held-lease.ts";
import { CapabilityRig } from "../capability-rig.ts";

describe("splitting credit", () => {
  test("serves channels with a backlog first, round-robin", () => {
    const rig = new CapabilityRig({ concurrency: 1 });
    const demands = ["web-0", "web-1", "web-2"].map((nodeId) => rig.join(nodeId));
    for (const demand of demands.slice(0, 2)) demand.backlog(5);
    const got: number[] = [];
    for (let round = 1; round <= 4; round++) {
      const call = rig.pull();
      const index = demands.findIndex(
        (demand) => demand.limit() > got.filter((i) => demands[i] === demand).length,
      );
      got.push(index);
      demands[index]?.deliver(round);
      const lease = rig.pulled(call)[0]?.lease ?? "";
      rig.leaseAction(lease, { kind: "complete", result: new Uint8Array() });
    }
    expect(got.toSorted()).toEqual([0, 0, 1, 1]);
    expect(got[0]).not.toBe(got[1]);
  });

  test("revokes idle credit, and reassigns it only once the demand confirms", () => {
    const rig = new CapabilityRig({ concurrency: 1 });
    const idle = rig.join("web-0");
    const busy = rig.join("web-1");
    rig.pull();
    const [parked, other] = idle.limit() === 1 ? [idle, busy] : [busy, idle];
    other.backlog(3);
    expect(parked.limit()).toBe(0);
    expect(other.limit()).toBe(0);
    parked.creditTaken();
    expect(other.limit()).toBe(1);
  });

  test("counts a job that was in flight during a revocation against the slots", () => {
    const rig = new CapabilityRig({ concurrency: 1 });
    const first = rig.join("web-0");
    const second = rig.join("web-1");
    const call = rig.pull();
    const [parked, other] = first.limit() === 1 ? [first, second] : [second, first];
    other.backlog(3);
    parked.deliver(1);
    parked.creditTaken();
    expect(rig.pulled(call)).toHaveLength(1);
    expect(other.limit()).toBe(0);
  });
});

/** A demand as far as credit goes: what it was told arrives late, in order. */
interface FarEnd {
  readonly channel: PoolChannel;
  readonly inbox: { readonly limit: number; readonly lowered: boolean }[];
  limit: number;
  delivered: number;
  readonly answers: { readonly kind: "job" | "taken" }[];
}

test("never allows more deliveries than free slots, in any order of messages", async () => {
  const step = fc.record({
    kind: fc.constantFrom("free", "hear", "deliver", "answer", "backlog"),
    channel: fc.integer({ min: 0, max: 2 }),
    value: fc.integer({ min: 0, max: 6 }),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
      const slots = 6;
      const ends = [0, 1, 2].map(
        (channel): FarEnd => ({
          channel: newChannel(channel),
          inbox: [],
          limit: 0,
          delivered: 0,
          answers: [],
        }),
      );
      const split = new CreditSplit();
      let asked = 0;
      let held = 0;
      for (const { kind, channel, value } of steps) {
        const end = ends[channel];
        if (end === undefined) continue;
        if (kind === "free") {
          asked = value;
          held = Math.max(0, held - 1);
        } else if (kind === "backlog") end.channel.backlog = value;
        else if (kind === "hear") hear(end);
        else if (kind === "deliver" && end.delivered < end.limit) {
          end.delivered += 1;
          end.answers.push({ kind: "job" });
        } else if (kind === "answer") {
          const answer = end.answers.shift();
          if (answer?.kind === "job") {
            end.channel.received += 1;
            held += 1;
          } else if (answer?.kind === "taken") end.channel.loweredFrom = undefined;
        }
        const free = Math.max(0, Math.min(asked, slots - held));
        split.balance(
          ends.map((one) => one.channel),
          free,
          (told, limit) => {
            const lowered = limit < told.limit;
            if (lowered) told.loweredFrom = told.limit;
            told.limit = limit;
            ends[told.id]?.inbox.push({ limit, lowered });
          },
        );
        // The truth: what the far ends may send, and what they have sent that has not arrived.
        let offered = 0;
        for (const one of ends) {
          const coming = one.answers.filter((answer) => answer.kind === "job").length;
          const highest = Math.max(one.limit, ...one.inbox.map((told) => told.limit));
          offered += Math.max(0, highest - one.delivered) + coming;
          expect(outstandingOf(one.channel)).toBeGreaterThanOrEqual(
            Math.max(0, one.limit - one.delivered) + coming,
          );
        }
        expect(offered + held).toBeLessThanOrEqual(slots);
      }
    }),
  );
});

function hear(end: FarEnd): void {
  const told = end.inbox.shift();
  if (told === undefined) return;
  end.limit = told.limit;
  if (told.lowered) end.answers.push({ kind: "taken" });
}

function newChannel(id: number): PoolChannel {
  return {
    id,
    target: {} as PoolChannel["target"],
    phase: "joined",
    limit: 0,
    received: 0,
    revision: 0,
    loweredFrom: undefined,
    backlog: 0,
    mayLeaseAhead: false,
    spare: "none",
    sparesReceived: 0,
    creditAtMs: 0,
    renewAtMs: Infinity,
    acknowledgedMs: 0,
    helloDeadlineMs: Infinity,
  };
}
