import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { ReceiptsSchema } from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import {
  type HandOverEffect,
  type HandOverInput,
  HandOverQueue,
} from "../../../../../sidecar/work/engine/index.ts";
import { DemandRig, rigTickets } from "../../../../support/demand-rig.ts";

/** A queue that has just started. The call of an add is its number, unless it is given. */
function restarted(present: string[], durability: "memory" | "disk" = "memory") {
  const pods = { present, isComplete: true };
  const queue = new HandOverQueue(new DemandRig({ queue: { durability } }).queue, {
    self: { nodeId: "web-0", incarnation: 7 },
    random: { next: () => 0.5 },
    pods: () => pods,
  });
  const tick = (nowMs: number, ...inputs: readonly HandOverInput[]): readonly HandOverEffect[] => {
    queue.begin(nowMs);
    for (const input of inputs) queue.take(input, nowMs);
    return queue.finish(nowMs);
  };
  return { queue, pods, tick };
}

function add(number: number, isRepeat: boolean, call = number): HandOverInput {
  const origin = { producerId: "p", number, confirmedThrough: 0, isRepeat };
  return { type: "add", call, request: new Uint8Array(), options: { origin } };
}

const earlier = (number: number): string => rigTickets("web-0", 6).write(number);

function response(call: number, numbers: readonly number[] = []): HandOverInput {
  const receipts = numbers.map((number) => ({ number, ticket: earlier(number) }));
  const value = create(ReceiptsSchema, { receipts });
  return { type: "podResponse", call, response: { case: "receipts", value } };
}

const created = (call: number) => ({ call, reply: { kind: "added", created: true } });

test("1,000 repeats need one request to each pod, and later adds stay behind them", () => {
  const { tick } = restarted(["web-1", "web-2"]);
  const numbers = Array.from({ length: 1_000 }, (_, index) => index + 1);
  const asked = numbers.flatMap((number) => tick(0, add(number, true)));
  expect(asked).toMatchObject([{ to: "web-1" }, { to: "web-2" }]);
  expect(tick(0, add(1_002, false))).toEqual([]);
  const found = numbers.slice(0, -1);
  expect(tick(1, response(1, found))).toMatchObject(
    found.map((call) => ({ call, reply: { ticket: earlier(call) } })),
  );
  expect(tick(2, response(2))).toMatchObject([created(1_000), created(1_002)]);
  expect(tick(3, add(1_001, true))).toMatchObject([created(1_001)]);
});

test("a repeat of an add that was sent to this incarnation queries no other pod", () => {
  const { tick } = restarted(["web-1"]);
  expect(tick(0, add(1, false), add(2, true))).toMatchObject([created(1), created(2)]);
});

test("all pods are queried again if one has left without a response", () => {
  const { tick, pods } = restarted(["web-1", "web-2"]);
  tick(0, add(1, true));
  pods.present = ["web-2"];
  expect(tick(1, response(2), { type: "podResponse", call: 1, response: undefined })).toEqual([]);
  expect(tick(500)).toMatchObject([{ to: "web-2", call: 3 }]);
  expect(tick(501, response(3, [1]))).toMatchObject([{ reply: { ticket: earlier(1) } }]);
});

test("while pods may be unknown, a repeat is refused after 20 s, and later adds proceed", () => {
  const { queue, tick, pods } = restarted([]);
  pods.isComplete = false;
  let [nowMs, effects] = [0, tick(0, add(1, true), add(2, false))];
  while (effects.length === 0) {
    nowMs = queue.nextDeadlineMs();
    effects = tick(nowMs);
  }
  expect(nowMs).toBe(20_000);
  expect(effects).toMatchObject([{ reply: { refusal: { code: "QUEUE_AWAY" } } }, created(2)]);
});

test("a repeat whose caller has gone is dropped, unless a later add would overtake it", () => {
  const { queue, tick } = restarted(["web-1"]);
  tick(0, add(1, true), add(2, true), add(3, false), add(4, false));
  tick(0, ...[1, 2, 4].map((call) => ({ type: "addCancelled", call }) as const), add(2, true, 12));
  expect(tick(1, response(1))).toMatchObject([created(1), created(12), created(3)]);
  expect(queue.queue.openItems).toBe(3);
});

test("the reply to a repeat waits for the commit of the first add, even on a full disk", () => {
  const { tick } = restarted([], "disk");
  tick(0, add(1, false));
  const refusal = { code: "STORAGE_FULL", detail: "" } as const;
  const repeats = [add(1, true, 11), add(2, true)].map((it) => ({ ...it, refusal }));
  expect(tick(1, ...repeats)).toEqual([]);
  expect(tick(2, { type: "written", write: 1, succeeded: true })).toMatchObject([
    created(1),
    { call: 11, reply: { sequence: 1 } },
    { call: 2, reply: { refusal } },
  ]);
});
