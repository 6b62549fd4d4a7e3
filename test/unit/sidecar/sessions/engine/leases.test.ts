import { expect, test } from "vitest";
import { type ChannelEffect, Leases } from "../../../../../sidecar/sessions/engine/leases.ts";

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
  leases.advance(1_130);
  expect(effects.at(-1)).toEqual({ type: "close", channel: 1 });
});
