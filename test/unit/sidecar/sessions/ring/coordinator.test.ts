import { expect, test } from "vitest";
import {
  Coordinator,
  type CoordinatorEffect,
} from "../../../../../sidecar/sessions/ring/coordinator.ts";
import type { RingRequest, RingResponse } from "../../../../../sidecar/sessions/ring/messages.ts";
import type { Entry } from "../../../../../sidecar/sessions/store/records/index.ts";
import type { Epoch } from "../../../../../sidecar/sessions/ring/owners.ts";

const members = ["a", "b", "c"].map((nodeId) => ({ nodeId }));
const next = ["d", "e", "f"].map((nodeId) => ({ nodeId }));
const version = { high: 1, low: 1 };
const record = {
  firstVersion: version,
  version,
  expiresAtMs: 1,
  hardExpiresAtMs: 1,
  value: Uint8Array.of(1),
};
const entry: Entry = ["session", record];

const coordinatorOf = (epoch: Epoch) => new Coordinator({ epoch, generations: new Map() });

const asked = (effects: readonly CoordinatorEffect[]): (readonly [string, RingRequest])[] =>
  effects.flatMap((it) => (it.type === "request" ? [[it.to, it.request]] : []));

const outcomes = (effects: readonly CoordinatorEffect[]): unknown[] =>
  effects.flatMap((it) => (it.type === "done" ? [[it.call, it.outcome.type]] : []));

test("a write is acknowledged when two of three owners have it", () => {
  const coordinator = coordinatorOf({ number: 1, members });
  const sent = asked(coordinator.handle({ type: "write", call: 7, entry, term: 1 }, 0));
  expect(sent.map(([to]) => to).toSorted()).toEqual(["a", "b", "c"]);
  const call = sent[0]?.[1].call ?? 0;
  const written = (from: string): readonly CoordinatorEffect[] =>
    coordinator.handle(
      { type: "response", from, response: { type: "written", call, inSync: true } },
      1,
    );
  expect(written("a")).toEqual([]);
  expect(written("a")).toEqual([]);
  expect(outcomes(written("c"))).toEqual([[7, "written"]]);
  expect(written("b")).toEqual([]);
  expect(coordinator.nextDeadlineMs()).toBe(Infinity);
});

test("a newer epoch in a response is adopted, and the request is resent to the new owners", () => {
  const coordinator = coordinatorOf({ number: 1, members });
  const [first] = asked(coordinator.handle({ type: "write", call: 1, entry, term: 1 }, 0));
  const call = first?.[1].call ?? 0;
  const view = { epoch: { number: 2, members: next }, generations: new Map([["d", 3]]) };
  const again = asked(
    coordinator.handle(
      { type: "response", from: "a", response: { type: "outdated", call, view } },
      1,
    ),
  );
  expect(again.map(([to]) => to).toSorted()).toEqual(["d", "e", "f"]);
  expect(again[0]?.[1].view.generations.get("d")).toBe(3);
  const late: RingResponse = { type: "written", call, inSync: true };
  expect(coordinator.handle({ type: "response", from: "b", response: late }, 2)).toEqual([]);
});

test("a write in flight succeeds although a majority of its owners leaves without responding", () => {
  const coordinator = coordinatorOf({ number: 1, members, next });
  const first = coordinator.handle({ type: "write", call: 7, entry, term: 1 }, 0);
  const view = { epoch: { number: 2, members: next }, generations: new Map() };
  const effects = asked([...first, ...coordinator.handle({ type: "view", view }, 1)])
    .filter(([to]) => next.some(({ nodeId }) => nodeId === to))
    .flatMap(([from, { call }]) => {
      const response = { type: "written", call, inSync: true } as const;
      return coordinator.handle({ type: "response", from, response }, 2);
    });
  expect(outcomes(effects)).toEqual([[7, "written"]]);
});

test("a read during a change of owners also needs a quorum of the next owners", () => {
  const coordinator = coordinatorOf({ number: 1, members, next });
  const sent = asked(coordinator.handle({ type: "read", call: 1, key: "session", term: 1 }, 0));
  expect(sent).toHaveLength(6);
  const call = sent[0]?.[1].call ?? 0;
  const found = (from: string, inSync: boolean): readonly CoordinatorEffect[] =>
    coordinator.handle(
      { type: "response", from, response: { type: "found", call, inSync, record } },
      1,
    );
  for (const [from, inSync] of [
    ["a", true],
    ["b", false],
    ["c", true],
    ["d", false],
  ] as const) {
    expect(found(from, inSync)).toEqual([]);
  }
  expect(outcomes(found("e", false))).toEqual([[1, "found"]]);
});

test("a request is resent to unresponsive owners, and after 1 s the outcome is unknown", () => {
  const coordinator = coordinatorOf({ number: 1, members });
  const [first] = asked(coordinator.handle({ type: "write", call: 1, entry, term: 1 }, 0));
  const response: RingResponse = { type: "written", call: first?.[1].call ?? 0, inSync: true };
  coordinator.handle({ type: "response", from: "a", response }, 1);
  expect(coordinator.advance(499)).toEqual([]);
  expect(
    asked(coordinator.advance(500))
      .map(([to]) => to)
      .toSorted(),
  ).toEqual(["b", "c"]);
  expect(outcomes(coordinator.advance(3_001))).toEqual([[1, "unknown"]]);
  expect(coordinator.nextDeadlineMs()).toBe(Infinity);
});

test.each([
  { termEndMs: 2_200, heardUntilMs: 0, unknownAtMs: 3_000 },
  { termEndMs: Infinity, heardUntilMs: 0, unknownAtMs: 5_000 },
  { termEndMs: 200, heardUntilMs: 0, unknownAtMs: 1_000 },
  { termEndMs: 200, heardUntilMs: 1_200, unknownAtMs: 4_000 },
])("a slow write waits while its term lasts or other owners respond: %j", (times) => {
  let nowMs = 0;
  const view = { epoch: { number: 1, members }, generations: new Map() };
  const termOf = () => (nowMs < times.termEndMs ? 1 : 0);
  const coordinator = new Coordinator(view, { self: "a", termOf });
  coordinator.handle({ type: "write", call: 7, entry, term: 1 }, nowMs);
  const response: RingResponse = { type: "written", call: 99, inSync: true };
  do {
    nowMs = coordinator.nextDeadlineMs();
    const from = nowMs < times.heardUntilMs ? "b" : "a";
    coordinator.handle({ type: "response", from, response }, nowMs);
  } while (outcomes(coordinator.advance(nowMs)).length === 0);
  expect(nowMs).toBe(times.unknownAtMs);
});

test("an owner that always responds `outdated` delays a call by at most 1 s", () => {
  const coordinator = coordinatorOf({ number: 1, members });
  const view = { epoch: { number: 1, members }, generations: new Map<string, number>() };
  let effects = coordinator.handle({ type: "read", call: 7, key: "session", term: 1 }, 0);
  let nowMs = 0;
  while (outcomes(effects).length === 0 && nowMs < 10_000) {
    const call = asked(effects)[0]?.[1].call ?? 0;
    nowMs += 1;
    view.generations.set("a", nowMs);
    const response = { type: "outdated", call, view } as const;
    effects = coordinator.handle({ type: "response", from: "a", response }, nowMs);
  }
  expect(outcomes(effects)).toEqual([[7, "unknown"]]);
  expect(nowMs).toBe(1_000);
});

test("an `outdated` response without a newer view is ignored, and two other owners suffice", () => {
  const coordinator = coordinatorOf({ number: 1, members });
  const sent = asked(coordinator.handle({ type: "write", call: 7, entry, term: 1 }, 0));
  const call = sent[0]?.[1].call ?? 0;
  const hear = (from: string, response: RingResponse) =>
    coordinator.handle({ type: "response", from, response }, 1);
  const view = { epoch: { number: 1, members }, generations: new Map<string, number>() };
  expect(hear("a", { type: "outdated", call, view })).toEqual([]);
  expect(hear("b", { type: "written", call, inSync: true })).toEqual([]);
  expect(outcomes(hear("c", { type: "written", call, inSync: true }))).toEqual([[7, "written"]]);
});

test("an acknowledged write is resent after `outdated` only if the response has a newer view", () => {
  const coordinator = coordinatorOf({ number: 1, members });
  const sent = asked(coordinator.handle({ type: "write", call: 7, entry, term: 1 }, 0));
  const call = sent[0]?.[1].call ?? 0;
  const hear = (from: string, response: RingResponse) =>
    coordinator.handle({ type: "response", from, response }, 1);
  for (const from of ["a", "b"]) hear(from, { type: "written", call, inSync: true });
  const view = { epoch: { number: 1, members }, generations: new Map<string, number>() };
  expect(hear("c", { type: "outdated", call, view })).toEqual([]);
  view.generations.set("c", 5);
  expect(asked(hear("c", { type: "outdated", call, view }))).toHaveLength(3);
});

test("a primary's write counts only at owners that are in sync", () => {
  const coordinator = coordinatorOf({ number: 1, members });
  const [first] = asked(coordinator.handle({ type: "write", call: 7, entry, term: 3 }, 0));
  const call = first?.[1].call ?? 0;
  const written = (from: string, inSync: boolean): readonly CoordinatorEffect[] =>
    coordinator.handle({ type: "response", from, response: { type: "written", call, inSync } }, 1);
  expect([...written("a", true), ...written("b", false)]).toEqual([]);
  expect(outcomes(written("c", true))).toEqual([[7, "written"]]);
});

test("an owner that missed a write gets it again, until it responds or a minute has passed", () => {
  const resentUntil = (respondsAtMs: number): number[] => {
    const coordinator = coordinatorOf({ number: 1, members });
    const [first] = asked(coordinator.handle({ type: "write", call: 7, entry, term: 1 }, 0));
    const response: RingResponse = { type: "written", call: first?.[1].call ?? 0, inSync: true };
    for (const from of ["a", "b"]) coordinator.handle({ type: "response", from, response }, 0);
    const times: number[] = [];
    for (let nowMs = 0; nowMs < 600_000; nowMs = coordinator.nextDeadlineMs()) {
      for (const [to] of asked(coordinator.advance(nowMs))) if (to === "c") times.push(nowMs);
      if (nowMs >= respondsAtMs)
        coordinator.handle({ type: "response", from: "c", response }, nowMs);
    }
    return times;
  };
  expect(resentUntil(4_000)).toEqual([2_000, 4_000]);
  expect(resentUntil(Infinity).at(-1)).toBe(58_000);
});
