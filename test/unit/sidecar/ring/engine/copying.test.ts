import { expect, test } from "vitest";
import { Copying, type CopyRequest } from "../../../../../sidecar/ring/engine/copying.ts";
import { Knowledge } from "../../../../../sidecar/ring/engine/knowledge.ts";

const members = ["a", "b", "c"].map((nodeId) => ({ nodeId }));
const next = ["a", "b", "joins"].map((nodeId) => ({ nodeId }));

/** A node that is to keep keys, and what it asks. */
function joining(number: number) {
  const knowledge = new Knowledge({ number, members, next });
  const copying = new Copying("joins", knowledge);
  copying.review(0);
  const answer = ({ to, call }: CopyRequest, inSync: boolean, nowMs: number): void => {
    const view = { epoch: knowledge.epoch, generations: new Map([[to, 1]]) };
    const answered = { type: "copied", call, entries: [], terms: new Map(), view, inSync } as const;
    copying.copied(to, answered, nowMs);
  };
  /** Everybody who is asked gives all that it has. */
  const copy = (nowMs: number, isInSync: (nodeId: string) => boolean): void => {
    for (const request of copying.advance(nowMs)) answer(request, isInSync(request.to), nowMs);
  };
  return { knowledge, copying, copy, answer };
}

test("who joins lacks something until two that lack nothing were copied", () => {
  const { copying, copy } = joining(2);
  copy(0, (nodeId) => nodeId === "a");
  expect(copying.isDone).toBe(false);
  copy(500, () => true);
  expect(copying.isDone).toBe(true);
});

test("an answer that takes seconds counts, and its owner is asked less and less", () => {
  const { copying, answer } = joining(2);
  const late = copying.advance(0);
  const times: number[] = [];
  for (let nowMs = 0; nowMs < 20_000; nowMs = copying.nextDeadlineMs()) {
    times.push(nowMs);
    copying.advance(nowMs);
  }
  expect(times).toEqual([0, 500, 1_500, 3_500, 7_500, 15_500]);
  for (const request of late) answer(request, true, 20_000);
  expect(copying.isDone).toBe(true);
});

test.each([
  { number: 3, isDone: true },
  { number: 4, isDone: false },
])("after epoch 2 comes $number: lacks nothing $isDone", ({ number, isDone }) => {
  const { knowledge, copying, copy } = joining(2);
  copy(0, () => true);
  knowledge.learn({ epoch: { number, members, next }, generations: new Map() });
  copying.review(0);
  expect(copying.isDone).toBe(isDone);
});

test("a source that is slow with a page gets a longer rest before the next", () => {
  const restAfter = (tookMs: number): number => {
    const { knowledge, copying } = joining(2);
    const page = { entries: [], terms: new Map(), view: knowledge.whole(), inSync: true };
    for (const { to, call } of copying.advance(0)) {
      copying.copied(to, { ...page, type: "copied", call, next: { partition: 9 } }, tookMs);
    }
    return copying.nextDeadlineMs() - tookMs;
  };
  expect(restAfter(2)).toBeLessThan(10);
  expect(restAfter(200)).toBeGreaterThan(400);
});
