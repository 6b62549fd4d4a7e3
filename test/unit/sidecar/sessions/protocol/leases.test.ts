import { expect, test } from "vitest";
import { type ChannelEffect, Leases } from "../../../../../sidecar/sessions/protocol/leases.ts";
import { driftFactor, leaseMs } from "../../../../../sidecar/sessions/protocol/timing.ts";

test("a front that sends but does not confirm delays a write for one lease, and is closed", () => {
  const effects: ChannelEffect[] = [];
  const leases = new Leases((effect) => void effects.push(effect));
  const doneAtMs: number[] = [];
  leases.open(1, 0);
  leases.respond(1, { type: "response", id: 1 }, "ann", 0);
  leases.invalidate(["ann"], { onDone: (nowMs) => void doneAtMs.push(nowMs) }, 100);
  leases.respond(1, { type: "response", id: 2 }, undefined, 800);
  leases.advance(1_030);
  expect(doneAtMs).toEqual([1_030]);
  expect(effects.at(-1)?.type).toBe("send");
  leases.advance(3_100);
  expect(effects.at(-1)).toEqual({ type: "close", channel: 1 });
});

test("a front that confirms 2 s late still gets the responses to its own writes", () => {
  const effects: ChannelEffect[] = [];
  const leases = new Leases((effect) => void effects.push(effect));
  leases.open(1, 0);
  leases.respond(1, { type: "response", id: 1 }, "ann", 0);
  leases.invalidate(["ann"], { onDone: () => undefined }, 100);
  leases.advance(2_100);
  leases.confirmed(1, 2_100);
  leases.advance(9_000);
  const message = { type: "response", id: 2 } as const;
  leases.respond(1, message, undefined, 9_000);
  expect(effects.at(-1)).toEqual({ type: "send", channel: 1, message });
});

test("a write waits until the last millisecond of a closed front's lease", () => {
  const leases = new Leases(() => undefined);
  const doneAtMs: number[] = [];
  const leaseEndMs = leaseMs * driftFactor;
  leases.open(1, 0);
  leases.respond(1, { type: "response", id: 1 }, "ann", 0);
  leases.closed(1);
  // A new channel and a new holder each make the primary forget the leases that have expired.
  leases.open(2, leaseEndMs - 1);
  leases.respond(2, { type: "response", id: 1 }, "ann", leaseEndMs - 1);
  const onDone = (nowMs: number) => void doneAtMs.push(nowMs);
  leases.invalidate(["ann"], { except: 2, onDone }, leaseEndMs - 1);
  leases.recall([0], onDone, leaseEndMs - 1);
  leases.confirmed(2, leaseEndMs - 1);
  leases.advance(leaseEndMs - 1);
  expect(doneAtMs).toEqual([]);
  leases.advance(leaseEndMs);
  expect(doneAtMs).toEqual([leaseEndMs, leaseEndMs]);
});
