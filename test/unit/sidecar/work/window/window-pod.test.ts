/** The times at which a pod claims a term. test/sim/table.test.ts has several pods under faults. */
import { expect, test } from "vitest";
import { Tickets } from "../../../../../sidecar/work/core/ticket.ts";
import { type Statement, WindowPod } from "../../../../../sidecar/work/window/index.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { queueOptions } from "../../../../support/engine-options.ts";
import type { Json } from "../../../../support/manifests.ts";

const self = { nodeId: "web-0", incarnation: 1 };
const other = { nodeId: "web-1", incarnation: 1 };
const started = { rows: [], keyRows: [], states: [], spareRows: [] };

function claimed(primary = self, remainingMs = 5_000) {
  const number = primary === self ? 7 : 8;
  return { term: { number, queueId: 1, primary, primarySince: number }, remainingMs };
}

function newPod(ownTerms = 0) {
  const pod = new WindowPod({
    self,
    random: { next: () => 0 },
    tickets: new Tickets(self, new Uint8Array(16), "mails"),
    options: () => queueOptions({}),
    ownTerms: () => ownTerms,
    createQueue: () => new DemandRig().queue,
  });
  const running = new Map<string, Statement>();
  const tick = (nowMs: number, ...inputs: Parameters<WindowPod["take"]>[0][]) => {
    pod.begin(nowMs);
    for (const input of inputs) pod.take(input, nowMs);
    const effects = pod.finish(nowMs);
    for (const it of effects)
      if (it.type === "statement") running.set(it.statement.name, it.statement);
    return effects;
  };
  /** Without a result, the statement has failed. */
  const end = (nowMs: number, name: Json, result?: Json) => {
    const statement: Json = running.get(name);
    running.delete(name);
    return tick(nowMs, { type: "statementEnded", name, statement, result });
  };
  return { pod, running, tick, end };
}

function primaryPod() {
  const rig = newPod();
  rig.tick(1_000);
  rig.end(1_001, "claim", claimed());
  rig.end(1_002, "start", started);
  return rig;
}

test("a pod that has other terms, or is stopping, lets others claim first", () => {
  const pods = [newPod(0), newPod(2), newPod(50), newPod(0)];
  pods[3]?.tick(0, { type: "stopping" });
  for (const { tick } of pods) tick(0);
  const waits = [0, 200, 500, 2_000].map((waitMs) => ({ term: 0, waitMs }));
  expect(pods.map(({ running }) => running.get("claim"))).toMatchObject(waits);
});

test.each([
  [5_000, 1_000],
  [300, 511],
  [-900, 110],
])("if another pod's term has %i ms left, the next claim is at %i ms", (remainingMs, atMs) => {
  const { pod, tick, end } = newPod(2);
  tick(0);
  end(10, "claim", claimed(other, remainingMs));
  expect([pod.phase, pod.nextDeadlineMs()]).toEqual(["forwarder", atMs]);
});

test("a load and a fetch that time out are smaller in the next term, and grow again", () => {
  const { running, end } = primaryPod();
  const overdueIds = Array.from({ length: 500 }, (_, id) => id);
  const found = { lanes: [{ priority: 4, key: "", fromUs: 0 }], overdueIds, addIds: [] };
  const timeOut = (nowMs: number, name: string) => {
    end(nowMs, name);
    const term = { ...claimed().term, number: nowMs, primarySince: nowMs };
    end(nowMs, "claim", { ...claimed(), term });
    end(nowMs, "start", started);
  };
  end(1_003, "survey", found);
  expect(running.get("load")).toMatchObject({ lanes: [{ count: 1_000 }] });
  timeOut(12_000, "load");
  expect(running.get("survey")).toMatchObject({ maxLanes: 125 });
  end(12_001, "survey", found);
  expect(running.get("load")).toMatchObject({ lanes: [{ count: 250 }] });
  end(12_002, "load", started);
  timeOut(23_000, "fetch");
  end(23_001, "survey", found);
  expect(running.get("load")).toMatchObject({ lanes: [{ count: 500 }] });
  end(23_002, "load", started);
  expect(running.get("fetch")).toMatchObject({ ids: overdueIds.slice(0, 250) });
});

test("a pod claims at once when it loses its connection to the primary", () => {
  const { running, tick, end } = newPod();
  tick(0);
  end(10, "claim", claimed(other));
  tick(20, { type: "podDisconnected", nodeId: "web-2" });
  expect(running.has("claim")).toBe(false);
  tick(30, { type: "podDisconnected", nodeId: other.nodeId });
  expect(running.has("claim")).toBe(true);
});

test.each([
  ["is confirmed", claimed(), "primary"],
  ["fails", undefined, "forwarder"],
  ["finds another primary", claimed(other), "forwarder"],
])("a primary goes on only with its term: the renewal %s", (_what, result, phase) => {
  const { pod, running, tick, end } = primaryPod();
  tick(2_000);
  expect(running.get("claim")).toMatchObject({ term: 7 });
  end(2_001, "claim", result);
  expect(pod.phase).toBe(phase);
});

test("a slow statement stalls a primary, and a failed one ends its term and its visits", () => {
  const { pod, tick, end } = primaryPod();
  end(1_050, "survey");
  tick(1_100, { type: "visit", visit: 1, ids: [5] });
  expect([pod.isStalled(4_099), pod.isStalled(4_100)]).toEqual([false, true]);
  expect(end(4_100, "fetch")).toContainEqual({ type: "visited", visit: 1, sequences: undefined });
  expect(pod.phase).toBe("forwarder");
});

test("a primary that drains resigns its term, and claims no other", () => {
  const { pod, running, tick, end } = primaryPod();
  tick(1_100, { type: "drain" });
  expect([running.get("resign"), pod.isDrained]).toEqual([{ name: "resign", term: 7 }, false]);
  end(1_101, "resign", {});
  expect([pod.isDrained, pod.nextDeadlineMs()]).toEqual([true, Infinity]);
});
