import { create } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import {
  ClaimedSchema,
  ClaimSchema,
  GiveSchema,
  ItemSchema,
  KeptSchema,
  OfferedSchema,
  RecordSchema,
  RecordsSchema,
  type Record as QueueRecord,
  RefusedSchema,
  RunningLeaseSchema,
} from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import {
  type HandOverResponse,
  type HandOverEffect,
  type HandOverInput,
  HandOverQueue,
  maxErrorChars,
  Tickets,
  countErrorChars,
} from "../../../../../sidecar/work/engine/index.ts";
import {
  encodeRequest,
  decodeRequest,
} from "../../../../../sidecar/work/messages/queue-messages.ts";
import { DemandRig, noPods } from "../../../../support/demand-rig.ts";
import type { PartialDemandOptions } from "../../../../support/engine-options.ts";

/** A queue with what lasts of it, a tick for each input. */
function queueWith(
  durability: "disk" | "memory" = "disk",
  { queue: bounds, ...options }: PartialDemandOptions = {},
  isPersistent = false,
) {
  const rig = new DemandRig({ ...options, queue: { ...bounds, durability } });
  const { queue } = rig;
  const self = { nodeId: "web-0", incarnation: 7 };
  const whole = new HandOverQueue(queue, {
    self,
    isPersistent,
    random: { next: () => 0.5 },
    pods: noPods,
  });
  const tick = (nowMs: number, ...inputs: readonly HandOverInput[]): readonly HandOverEffect[] => {
    whole.begin(nowMs);
    for (const input of inputs) whole.take(input, nowMs);
    return whole.finish(nowMs);
  };
  return { rig, queue, whole, tick };
}

const add = (call: number): HandOverInput => ({
  type: "add",
  call,
  request: new Uint8Array([call]),
  options: { delayMs: 1_000 },
});

function keptBy(effects: readonly HandOverEffect[]): readonly QueueRecord[] {
  return effects.flatMap((effect) => (effect.type === "writeLog" ? effect.records : []));
}

describe("a queue with a write-ahead log", () => {
  test("logs an item before it acknowledges the add", () => {
    const { tick } = queueWith();
    const typesOf = (effects: readonly HandOverEffect[]) => effects.map(({ type }) => type);
    expect(typesOf(tick(0, add(1)))).toEqual(["writeLog"]);
    // What changes during a write goes together, in the next one.
    expect(typesOf(tick(1, add(2)))).toEqual([]);
    expect(typesOf(tick(1, add(3)))).toEqual([]);
    const second = tick(2, { type: "written", write: 1, succeeded: true });
    expect(typesOf(second)).toEqual(["writeLog", "reply"]);
    expect(keptBy(second).length).toBe(2);
    const replies = tick(3, { type: "written", write: 2, succeeded: true });
    expect(typesOf(replies)).toEqual(["reply", "reply"]);
  });

  test("logs an item first even if it is added during another write", () => {
    const { tick } = queueWith();
    expect(tick(0)).toMatchObject([{ type: "writeLog", records: [] }]);
    expect(tick(1, add(1))).toEqual([]);
  });

  test("logs a delivery before the worker gets it", () => {
    const { rig, tick } = queueWith();
    rig.provider("worker", 1);
    tick(1_000, add(1));
    tick(1_001, { type: "written", write: 1, succeeded: true });
    const granted = tick(2_000).filter(({ type }) => type === "writeLog" || type === "send");
    expect(granted).toMatchObject([{ type: "writeLog", records: [{ item: { state: "leased" } }] }]);
    const sent = tick(2_001, { type: "written", write: 2, succeeded: true });
    expect(sent.some((it) => it.type === "send" && it.message.kind.case === "deliver")).toBe(true);
  });

  test("does not block replies after a failed write", () => {
    const { tick } = queueWith();
    tick(0, add(1));
    expect(tick(1, { type: "written", write: 1, succeeded: false })).toMatchObject([
      { type: "reply" },
    ]);
    expect(tick(2, add(2))).toMatchObject([{ type: "reply" }]);
  });

  test("retries a failed write after a delay", () => {
    const { whole, tick } = queueWith();
    tick(0, add(1));
    tick(1, { type: "written", write: 1, succeeded: false });
    expect(keptBy(tick(2, add(2)))).toEqual([]);
    expect(whole.nextDeadlineMs()).toBeLessThanOrEqual(5_001);
    expect(keptBy(tick(5_001)).length).toBe(2);
  });

  test("logs its last changes when it closes", () => {
    const { tick } = queueWith();
    tick(0, add(1));
    tick(1, add(2));
    const last = tick(2, { type: "close", code: "SHUTDOWN", reason: "it ends" });
    expect(keptBy(last)).toMatchObject([{ sequence: 2n, item: {} }]);
  });

  test("is restored after a restart", () => {
    const before = queueWith();
    const records = keptBy(before.tick(0, add(1), add(2)));
    const items = records.flatMap(({ item: record }) =>
      record === undefined ? [] : { record, recordedAtMs: 0, lease: undefined },
    );
    const after = queueWith();
    expect(keptBy(after.tick(500, { type: "restored", items }))).toEqual([]);
    expect(after.queue.snapshot(500).counts).toMatchObject({ delayed: 2 });
    after.tick(1_000);
    expect(after.queue.snapshot(1_000).counts).toMatchObject({ ready: 2 });
  });
});

test("an item that came with nearly impossible numbers and texts can be told to the next pod", () => {
  const nearly = {
    delivery: 2 ** 31 - 1,
    run: 2 ** 31 - 1,
    acquired: 2 ** 31 - 1,
    failed: 2 ** 31 - 1,
    createdMsAgo: 1e13 - 1,
    readyMsAgo: 1e13 - 1,
  };
  const told = (record: QueueRecord) =>
    decodeRequest(encodeRequest(1, { case: "records", value: { copy: 1, records: [record] } }));
  const ticket = new Tickets({ nodeId: "web-1", incarnation: 1 }, new Uint8Array(16)).write(1);
  const errors = Array.from({ length: 8 }, () => ({ message: "x".repeat(4_096) }));
  const item = create(ItemSchema, { ticket, state: "ready", errors, ...nearly });
  expect(told(create(RecordSchema, { sequence: 1n, item }))).toBeDefined();
  const { queue } = queueWith("memory");
  queue.adopt([{ record: item, recordedAtMs: 0, lease: undefined }], 0);
  const [sequence = 0] = queue.sequences();
  const next = queue.record(sequence, 60_000);
  if (next === undefined) throw new Error("it does not exist");
  // There is room for those that follow.
  expect(countErrorChars(next)).toBeLessThan(maxErrorChars / 3);
  expect(told(create(RecordSchema, { sequence: 1n, item: next }))).toBeDefined();
});

test("an item that was delayed when it was told, and is at a provider since, stays there", () => {
  const [told] = keptBy(queueWith().tick(0, add(1)));
  if (told?.item === undefined) throw new Error("nothing was told");
  const { queue } = queueWith("memory");
  const provider = { nodeId: "worker", incarnation: 3n, capability: "resize" };
  const lease = create(RunningLeaseSchema, {
    ...provider,
    sequence: 1n,
    delivery: 1,
    runningMs: 5,
  });
  const [moved] = queue.adopt([{ record: told.item, recordedAtMs: 0, lease }], 100);
  expect(moved).toMatchObject({ fromSequence: 1n, fromDelivery: 1 });
  expect(queue.snapshot(100).counts).toMatchObject({ leased: 1 });
});

test("who works on an item that another pod gave does not lose it by a Hello without it", () => {
  const [told] = keptBy(queueWith().tick(0, add(1)));
  if (told?.item === undefined) throw new Error("nothing was told");
  const rig = new DemandRig();
  const provider = { nodeId: "worker", incarnation: 1n, capability: "resize" };
  const lease = create(RunningLeaseSchema, { ...provider, sequence: 1n, delivery: 1 });
  rig.queue.adopt([{ record: told.item, recordedAtMs: 0, lease }], rig.nowMs);
  // It has not heard yet who goes on with the queue.
  rig.provider("worker");
  expect(rig.queue.snapshot(rig.nowMs).counts).toMatchObject({ leased: 1 });
});

test("a pod cannot give away more than some queues hold", () => {
  const [told] = keptBy(queueWith().tick(0, add(1)));
  const bounds = {
    queue: { maxItems: 1 },
    retention: { maxItems: 1 },
    deadLetter: { maxItems: 0 },
  };
  const { tick } = queueWith("memory", bounds);
  const peer = { nodeId: "web-1", incarnation: 3 };
  const answers = Array.from({ length: 10 }, (_, index) => {
    const record = { ...told, sequence: BigInt(index + 1) };
    const value = create(RecordsSchema, { copy: 1, records: [record], isCaughtUp: true });
    const request = { case: "records", value } as const;
    const [answer] = tick(index, { type: "podRequest", peer, call: index, request, memory: "ok" });
    return answer?.type === "sendResponse" ? answer.response.case : undefined;
  });
  expect(answers).toEqual([...Array.from({ length: 9 }, () => "kept"), "refused"]);
});

test("a pod that gives its queue again and again gets one list of leases, not copies", () => {
  const { tick } = queueWith("memory");
  const peer = { nodeId: "web-1", incarnation: 3 };
  const records = keptBy(queueWith().tick(0, add(1)));
  const asked = { type: "podRequest", peer, memory: "ok" } as const;
  const whole = create(RecordsSchema, { copy: 1, records: [...records], isCaughtUp: true });
  tick(0, { ...asked, call: 1, request: { case: "records", value: whole } });
  const request = { case: "give", value: create(GiveSchema, { copy: 1 }) } as const;
  const lists = [2, 3]
    .flatMap((call) => tick(call, { ...asked, call, request }))
    .flatMap((it) =>
      it.type === "sendResponse" && it.response.case === "taken" ? it.response : [],
    )
    .map(({ value }) => value.leases);
  expect([lists.length, new Set(lists).size]).toEqual([2, 1]);
});

test("a pod that gives under ever new starts leaves only its last list of leases", () => {
  const { tick } = queueWith("memory");
  const [told] = keptBy(queueWith().tick(0, add(1)));
  const item = told?.item && { ...told.item, state: "leased" };
  const records = create(RecordsSchema, {
    copy: 1,
    records: [{ sequence: 1n, item }],
    isCaughtUp: true,
  });
  const leases = [{ sequence: 1n, nodeId: "worker", capability: "resize" }];
  const give = create(GiveSchema, { copy: 1, leases });
  const movedLeases = (incarnation: number): number | undefined => {
    const peer = { nodeId: "web-1", incarnation };
    const asked = { type: "podRequest", peer, call: 1, memory: "ok" } as const;
    tick(0, { ...asked, request: { case: "records", value: records } });
    const effects = tick(0, { ...asked, request: { case: "give", value: give } });
    const answer = effects.find((it) => it.type === "sendResponse")?.response;
    return answer?.case === "taken" ? answer.value.leases.length : undefined;
  };
  expect([movedLeases(3), movedLeases(3)]).toEqual([1, 1]);
  movedLeases(4);
  expect(movedLeases(3)).toBe(0);
});

/** The answer to the first thing that a tick asked. */
function answerTo(
  effects: readonly HandOverEffect[],
  response: HandOverResponse | undefined,
): HandOverInput {
  const asked = effects.find((it) => it.type === "sendRequest") ?? expect.fail("nobody was asked");
  return { type: "podResponse", call: asked.call, response };
}

const willing = { case: "offered", value: create(OfferedSchema, { isWilling: true }) } as const;

test("a pod that is ending does not wait for a silent pod when another one is willing", () => {
  const { whole, tick } = queueWith("memory");
  const pods = [{ nodeId: "web-1" }, { nodeId: "web-2" }];
  tick(1, answerTo(tick(0, add(1), { type: "pods", pods }, { type: "stopping" }), willing));
  expect(whole.nextDeadlineMs()).toBeLessThan(1_000);
  tick(whole.nextDeadlineMs());
  expect(whole.hasSuccessor).toBe(true);
});

const kept = { case: "kept", value: create(KeptSchema) } as const;
const refused = { case: "refused", value: create(RefusedSchema) } as const;
const stopping = { type: "stopping" } as const;

function asked(effects: readonly HandOverEffect[], what: string) {
  return effects.filter((it) => it.type === "sendRequest" && it.request.case === what);
}

test("a pod that loses each replica is asked only twice a second, and not if there is another", () => {
  const { tick } = queueWith("memory");
  let said = tick(0, add(1), { type: "pods", pods: [{ nodeId: "web-1" }] }, stopping);
  for (const nowMs of [1, 2]) {
    said = tick(nowMs, answerTo(asked(said, "offer"), willing));
    said = tick(nowMs, answerTo(asked(said, "records"), refused));
  }
  expect(asked(said, "offer")).toEqual([]);
  const pods = [{ nodeId: "web-1" }, { nodeId: "web-2" }];
  expect(asked(tick(600, { type: "pods", pods }), "offer")).toMatchObject([{ to: "web-2" }]);
});

/** A queue with two items that has sent Give to `web-1`. */
function giving() {
  const it = queueWith("memory");
  const pods = { type: "pods", pods: [{ nodeId: "web-1" }] } as const;
  const records = it.tick(1, answerTo(it.tick(0, add(1), add(2), pods, stopping), willing));
  it.tick(2, answerTo(records, kept));
  return { ...it, give: it.tick(4, { type: "handOver" }) };
}

test("a stopping pod's adds do not wait for its backup, but Give does", () => {
  const { tick } = queueWith("memory");
  const pods = { type: "pods", pods: [{ nodeId: "web-1" }] } as const;
  tick(2, answerTo(tick(1, answerTo(tick(0, add(1), pods, stopping), willing)), kept));
  const added = tick(3, add(2));
  expect(added).toContainEqual(expect.objectContaining({ type: "reply", call: 2 }));
  expect(asked(tick(4, { type: "handOver" }), "give")).toEqual([]);
  expect(asked(tick(5, answerTo(added, kept)), "give")).toHaveLength(1);
});

describe("a pod whose Give gets no response", () => {
  function timedOut() {
    const it = giving();
    it.tick(5, { type: "pods", pods: [{ nodeId: "web-1" }, { nodeId: "web-2" }] });
    const claimed = (tickets: string[]) =>
      ({ case: "claimed", value: create(ClaimedSchema, { tickets }) }) as const;
    return { ...it, claimed, said: it.tick(7_000, answerTo(it.give, undefined)) };
  }

  test("drops the items that its backup has passed on to a third pod", () => {
    const { queue, tick, said, claimed } = timedOut();
    const [gone = "", left] = queue.tickets();
    expect(asked(said, "claim")).toMatchObject([{ to: "web-2" }]);
    tick(7_001, answerTo(asked(said, "claim"), claimed([gone])));
    expect(queue.tickets()).toEqual([left]);
  });

  test("drops the items when its backup says later that it has taken them", () => {
    const { queue, tick, said, claimed } = timedOut();
    tick(7_001, answerTo(asked(said, "claim"), claimed([])));
    const value = create(RefusedSchema, { code: "TAKEN_OVER" });
    const next = tick(7_002, answerTo(asked(said, "forget"), { case: "refused", value }));
    expect(asked(next, "claim")).toMatchObject([{ to: "web-1" }]);
    tick(7_003, answerTo(asked(next, "claim"), claimed(queue.tickets())));
    expect(queue.tickets()).toEqual([]);
  });

  test("tells nobody that it has the items, while it may still drop them", () => {
    const peer = { nodeId: "web-2", incarnation: 3 };
    const request = { case: "claim", value: create(ClaimSchema) } as const;
    const said = timedOut().tick(7_001, {
      type: "podRequest",
      peer,
      call: 1,
      request,
      memory: "ok",
    });
    expect(said).toMatchObject([{ type: "sendResponse", response: { case: "refused" } }]);
  });
});

test("a copy goes to another machine where there is one", () => {
  const { whole, tick } = queueWith("memory");
  const pods = [
    { nodeId: "near", isSameHost: true },
    { nodeId: "far", isSameHost: false },
  ];
  const offers = tick(0, add(1), { type: "pods", pods }, stopping);
  // The one on the same machine started last.
  const answers = offers.flatMap((effect): HandOverInput[] => {
    if (effect.type !== "sendRequest") return [];
    const said = { isWilling: true, runningMs: effect.to === "near" ? 1 : 9_000, isEnding: false };
    const value = { $typeName: "spillway.queues.v1.Offered", ...said } as const;
    return [{ type: "podResponse", call: effect.call, response: { case: "offered", value } }];
  });
  expect(answers.length).toBe(2);
  tick(1, ...answers);
  expect(whole.backup?.nodeId).toBe("far");
});

test("a Give takes nothing from a replica with another number", () => {
  const { queue, tick } = queueWith("memory");
  const from = {
    type: "podRequest",
    peer: { nodeId: "web-1", incarnation: 3 },
    call: 1,
    memory: "ok",
  } as const;
  const records = [...keptBy(queueWith().tick(0, add(1)))];
  const said = tick(
    0,
    ...[2, 1].map(
      (copy) =>
        ({
          ...from,
          request: { case: "records", value: create(RecordsSchema, { copy, records }) },
        }) as const,
    ),
    { ...from, request: { case: "give", value: create(GiveSchema, { copy: 1 }) } },
  );
  expect(said).toMatchObject([{ response: kept }, { response: refused }, { response: refused }]);
  expect(queue.size).toBe(0);
});

test("a queue that resumes after a refused hand-over applies what was configured meanwhile", () => {
  const { queue, whole, tick, give } = giving();
  expect(whole.isHandedOver).toBe(true);
  tick(5, { type: "remove", untilMs: 60_000 });
  expect(queue.removedUntilMs).not.toBe(60_000);
  tick(6, answerTo(give, refused));
  expect(queue.removedUntilMs).toBe(60_000);
});
