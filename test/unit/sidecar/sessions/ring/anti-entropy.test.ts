import { expect, test } from "vitest";
import {
  AntiEntropy,
  type AntiEntropyRequest,
} from "../../../../../sidecar/sessions/ring/anti-entropy.ts";
import { Membership } from "../../../../../sidecar/sessions/ring/membership.ts";

const members = ["a", "b", "c"].map((nodeId) => ({ nodeId }));
const next = ["a", "b", "joins"].map((nodeId) => ({ nodeId }));

/** A node that is to keep keys, and what it asks. */
function joining(number: number) {
  const membership = new Membership({ number, members, next });
  const antiEntropy = new AntiEntropy("joins", membership);
  // All three passes have then begun by 0.
  antiEntropy.review(-3_000);
  const respond = ({ to, call }: AntiEntropyRequest, inSync: boolean, nowMs: number): void => {
    const view = { epoch: membership.epoch, generations: new Map([[to, 1]]) };
    const answered = {
      type: "copied",
      call,
      entries: [],
      terms: new Map(),
      mayLackWrites: false,
      view,
      inSync,
    } as const;
    antiEntropy.copied(to, answered, nowMs);
  };
  /** Everybody who is asked gives all that it has. */
  const copy = (nowMs: number, isInSync: (nodeId: string) => boolean): void => {
    for (const request of antiEntropy.advance(nowMs)) respond(request, isInSync(request.to), nowMs);
  };
  return { membership, antiEntropy, copy, respond };
}

test("while members change, the passes begin one a second", () => {
  const { antiEntropy, copy } = joining(2);
  for (const nowMs of [-2_000, -1_000, 0]) {
    expect(antiEntropy.nextDeadlineMs()).toBe(nowMs);
    copy(nowMs, () => true);
  }
});

test("a joining node is not in sync until it has copied from two in-sync owners", () => {
  const { antiEntropy, copy } = joining(2);
  copy(0, (nodeId) => nodeId === "a");
  expect(antiEntropy.isDone).toBe(false);
  copy(500, () => true);
  expect(antiEntropy.isDone).toBe(true);
});

test("requests to a slow owner back off exponentially, and a late response still counts", () => {
  const { antiEntropy, respond } = joining(2);
  const late = antiEntropy.advance(0);
  const times: number[] = [];
  for (let nowMs = 0; nowMs < 20_000; nowMs = antiEntropy.nextDeadlineMs()) {
    times.push(nowMs);
    antiEntropy.advance(nowMs);
  }
  expect(times).toEqual([0, 500, 1_500, 3_500, 7_500, 15_500]);
  for (const request of late) respond(request, true, 20_000);
  expect(antiEntropy.isDone).toBe(true);
});

test.each([
  { number: 3, isDone: true },
  { number: 4, isDone: false },
])(
  "when epoch 2 is followed by epoch $number, a synced node stays in sync: $isDone",
  ({ number, isDone }) => {
    const { membership, antiEntropy, copy } = joining(2);
    copy(0, () => true);
    membership.learn({ epoch: { number, members, next }, generations: new Map() });
    antiEntropy.review(0);
    expect(antiEntropy.isDone).toBe(isDone);
  },
);

test("a source that is slow to return a page is throttled longer before the next", () => {
  const restAfter = (tookMs: number): number => {
    const { membership, antiEntropy } = joining(2);
    const page = {
      entries: [],
      terms: new Map(),
      mayLackWrites: false,
      view: membership.fullView(),
      inSync: true,
    };
    for (const { to, call } of antiEntropy.advance(0)) {
      antiEntropy.copied(to, { ...page, type: "copied", call, next: { partition: 9 } }, tookMs);
    }
    return antiEntropy.nextDeadlineMs() - tookMs;
  };
  expect(restAfter(2)).toBeLessThan(10);
  expect(restAfter(200)).toBe(400);
});
