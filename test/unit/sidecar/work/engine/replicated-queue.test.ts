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
  type ReplicationResponse,
  type ReplicatedQueueEffect,
  type ReplicatedQueueInput,
  ReplicatedQueue,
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
function replicated(
  durability: "copy" | "disk" | "memory" = "disk",
  { queue: bounds, ...options }: PartialDemandOptions = {},
  isPersistent = false,
) {
  const rig = new DemandRig({ ...options, queue: { ...bounds, durability } });
  const { queue } = rig;
  const self = { nodeId: "web-0", incarnation: 7 };
  const whole = new ReplicatedQueue(queue, {
    self,
    isPersistent,
    random: { next: () => 0.5 },
    pods: noPods,
  });
  const tick = (
    nowMs: number,
    ...inputs: readonly ReplicatedQueueInput[]
  ): readonly ReplicatedQueueEffect[] => {
    whole.begin(nowMs);
    for (const input of inputs) whole.take(input, nowMs);
    return whole.finish(nowMs);
  };
  return { rig, queue, whole, tick };
}

const add = (call: number): ReplicatedQueueInput => ({
  type: "add",
  call,
  request: new Uint8Array([call]),
  options: { delayMs: 1_000 },
});

function keptBy(effects: readonly ReplicatedQueueEffect[]): readonly QueueRecord[] {
  return effects.flatMap((effect) => (effect.type === "writeLog" ? effect.records : []));
}

describe("a queue on a disk", () => {
  test("has an item there before whoever added it hears of it", () => {
    const { tick } = replicated();
    const typesOf = (effects: readonly ReplicatedQueueEffect[]) => effects.map(({ type }) => type);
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

  test("has it there first, also when it is added while something else is being written", () => {
    const { tick } = replicated();
    expect(tick(0)).toMatchObject([{ type: "writeLog", records: [] }]);
    expect(tick(1, add(1))).toEqual([]);
  });

  test("has a delivery there before the worker gets it", () => {
    const { rig, tick } = replicated();
    rig.provider("worker", 1);
    tick(1_000, add(1));
    tick(1_001, { type: "written", write: 1, succeeded: true });
    const granted = tick(2_000).filter(({ type }) => type === "writeLog" || type === "send");
    expect(granted).toMatchObject([{ type: "writeLog", records: [{ item: { state: "leased" } }] }]);
    const sent = tick(2_001, { type: "written", write: 2, succeeded: true });
    expect(sent.some((it) => it.type === "send" && it.message.kind.case === "deliver")).toBe(true);
  });

  test("that fails holds up nobody", () => {
    const { tick } = replicated();
    tick(0, add(1));
    expect(tick(1, { type: "written", write: 1, succeeded: false })).toMatchObject([
      { type: "reply" },
    ]);
    expect(tick(2, add(2))).toMatchObject([{ type: "reply" }]);
  });

  test("is written again when the disk failed, but not at once", () => {
    const { whole, tick } = replicated();
    tick(0, add(1));
    tick(1, { type: "written", write: 1, succeeded: false });
    expect(keptBy(tick(2, add(2)))).toEqual([]);
    expect(whole.nextDeadlineMs()).toBeLessThanOrEqual(5_001);
    expect(keptBy(tick(5_001)).length).toBe(2);
  });

  test("stays there when the process ends, with the last changes", () => {
    const { tick } = replicated();
    tick(0, add(1));
    tick(1, add(2));
    const last = tick(2, { type: "close", code: "SHUTDOWN", reason: "it ends" });
    expect(keptBy(last)).toMatchObject([{ sequence: 2n, item: {} }]);
  });

  test("goes on with the next start", () => {
    const before = replicated();
    const records = keptBy(before.tick(0, add(1), add(2)));
    const items = records.flatMap(({ item: record }) =>
      record === undefined ? [] : { record, recordedAtMs: 0, lease: undefined },
    );
    const after = replicated();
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
  const { queue } = replicated("memory");
  queue.adopt([{ record: item, recordedAtMs: 0, lease: undefined }], 0);
  const [sequence = 0] = queue.sequences();
  const next = queue.record(sequence, 60_000);
  if (next === undefined) throw new Error("it does not exist");
  // There is room for those that follow.
  expect(countErrorChars(next)).toBeLessThan(maxErrorChars / 3);
  expect(told(create(RecordSchema, { sequence: 1n, item: next }))).toBeDefined();
});

test("an item that was delayed when it was told, and is at a provider since, stays there", () => {
  const [told] = keptBy(replicated().tick(0, add(1)));
  if (told?.item === undefined) throw new Error("nothing was told");
  const { queue } = replicated("memory");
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
  const [told] = keptBy(replicated().tick(0, add(1)));
  if (told?.item === undefined) throw new Error("nothing was told");
  const rig = new DemandRig();
  const provider = { nodeId: "worker", incarnation: 1n, capability: "resize" };
  const lease = create(RunningLeaseSchema, { ...provider, sequence: 1n, delivery: 1 });
  rig.queue.adopt([{ record: told.item, recordedAtMs: 0, lease }], rig.nowMs);
  // It has not heard yet who goes on with the queue.
  rig.provider("worker");
  expect(rig.queue.snapshot(rig.nowMs).counts).toMatchObject({ leased: 1 });
});

describe("the copy of a queue whose pod has ended", () => {
  const owner = { nodeId: "web-1", incarnation: 3 };
  const pods = [owner, { nodeId: "web-2", incarnation: 5 }];

  /** A pod that has a copy of two items, and was told that their pod has ended. */
  function heir({ isWhole }: { readonly isWhole: boolean }) {
    const records = keptBy(replicated().tick(0, add(1), add(2)));
    const tickets = records.flatMap(({ item }) => item?.ticket ?? []);
    const here = replicated("memory");
    const value = create(RecordsSchema, { copy: 4, records: [...records], isWhole });
    const request = { case: "records", value } as const;
    here.tick(0, { type: "pods", pods });
    here.tick(1, { type: "podRequest", peer: owner, call: 1, request, memory: "ok" });
    here.tick(2, { type: "primaryLost", nodeId: owner.nodeId });
    const asked = here
      .tick(3, { type: "podsEnded", nodeIds: [owner.nodeId] })
      .flatMap((effect) => (effect.type === "sendRequest" ? effect : []));
    const answer = (claimed: { isOlder?: boolean; tickets?: string[] }) => {
      const call = asked[0]?.call ?? 0;
      const said = { case: "claimed", value: create(ClaimedSchema, claimed) } as const;
      return here.tick(4, { type: "podResponse", call, response: said });
    };
    return { ...here, asked, answer, tickets, records };
  }

  test("goes on, but for what other pods have", () => {
    const { queue, asked, answer, tickets } = heir({ isWhole: true });
    expect(asked).toMatchObject([{ to: "web-2", request: { case: "claim", value: { tickets } } }]);
    expect(answer({ tickets: tickets.slice(0, 1) })).toContainEqual({
      type: "tookOver",
      from: "web-1",
      items: 1,
    });
    expect(queue.tickets()).toEqual(tickets.slice(1));
  });

  test("is counted, but for items that had ended", () => {
    const { queue, answer, records } = heir({ isWhole: true });
    const outcome = { run: 1, kind: { case: "result", value: new Uint8Array() } };
    Object.assign(records[0]?.item ?? {}, { state: "done", outcome });
    answer({});
    expect([queue.size, queue.snapshot(5).totals.rescued]).toEqual([2, 1]);
  });

  test("goes nowhere when another pod has a later one", () => {
    const { queue, answer } = heir({ isWhole: true });
    answer({ isOlder: true });
    expect(queue.size).toBe(0);
  });

  test("goes nowhere when it was never whole", () => {
    const { queue, asked } = heir({ isWhole: false });
    expect(asked).toEqual([]);
    expect(queue.size).toBe(0);
  });
});

test("a pod cannot give away more than some queues hold", () => {
  const [told] = keptBy(replicated().tick(0, add(1)));
  const bounds = {
    queue: { maxItems: 1 },
    retention: { maxItems: 1 },
    deadLetter: { maxItems: 0 },
  };
  const { tick } = replicated("memory", bounds);
  const peer = { nodeId: "web-1", incarnation: 3 };
  const answers = Array.from({ length: 10 }, (_, index) => {
    const record = { ...told, sequence: BigInt(index + 1) };
    const value = create(RecordsSchema, { copy: 1, records: [record], isWhole: true });
    const request = { case: "records", value } as const;
    const [answer] = tick(index, { type: "podRequest", peer, call: index, request, memory: "ok" });
    return answer?.type === "sendResponse" ? answer.response.case : undefined;
  });
  expect(answers).toEqual([...Array.from({ length: 9 }, () => "kept"), "refused"]);
});

test("a pod that gives its queue again and again gets one list of leases, not copies", () => {
  const { tick } = replicated("memory");
  const peer = { nodeId: "web-1", incarnation: 3 };
  const records = keptBy(replicated().tick(0, add(1)));
  const asked = { type: "podRequest", peer, memory: "ok" } as const;
  const whole = create(RecordsSchema, { copy: 1, records: [...records], isWhole: true });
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
  const { tick } = replicated("memory");
  const [told] = keptBy(replicated().tick(0, add(1)));
  const item = told?.item && { ...told.item, state: "leased" };
  const records = create(RecordsSchema, {
    copy: 1,
    records: [{ sequence: 1n, item }],
    isWhole: true,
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

test("with durability Copy nothing is said before another pod has it", () => {
  const { whole, tick } = replicated("copy");
  const web = { nodeId: "web-1", incarnation: 3 };
  const offer = tick(0, { type: "pods", pods: [web] }).find(({ type }) => type === "sendRequest");
  if (offer?.type !== "sendRequest") throw new Error("nobody was asked");
  const said = { isWilling: true, runningMs: 1, isEnding: false };
  const value = { $typeName: "spillway.queues.v1.Offered", ...said } as const;
  tick(1, { type: "podResponse", call: offer.call, response: { case: "offered", value } });
  expect(whole.isRedundant).toBe(true);
  const added = tick(2, add(1));
  expect(added).toMatchObject([{ type: "sendRequest", request: { case: "records" } }]);
  const call = added[0]?.type === "sendRequest" ? added[0].call : 0;
  const kept = { case: "kept", value: { $typeName: "spillway.queues.v1.Kept" } } as const;
  expect(tick(3, { type: "podResponse", call, response: kept })).toMatchObject([{ type: "reply" }]);
});

/** The answer to the first thing that a tick asked. */
function answerTo(
  effects: readonly ReplicatedQueueEffect[],
  response: ReplicationResponse,
): ReplicatedQueueInput {
  const asked = effects.find((it) => it.type === "sendRequest") ?? expect.fail("nobody was asked");
  return { type: "podResponse", call: asked.call, response };
}

const willing = { case: "offered", value: create(OfferedSchema, { isWilling: true }) } as const;

test("a pod that is ending does not wait for a silent pod when another one is willing", () => {
  const { whole, tick } = replicated("memory");
  const pods = [{ nodeId: "web-1" }, { nodeId: "web-2" }];
  tick(1, answerTo(tick(0, add(1), { type: "pods", pods }, { type: "stopping" }), willing));
  expect(whole.nextDeadlineMs()).toBeLessThan(1_000);
  tick(whole.nextDeadlineMs());
  expect(whole.hasSuccessor).toBe(true);
});

describe("a pod that loses each copy", () => {
  const asked = (effects: readonly ReplicatedQueueEffect[], what: string) =>
    effects.filter((it) => it.type === "sendRequest" && it.request.case === what);

  const refused = { case: "refused", value: create(RefusedSchema) } as const;

  function afterThreeLosses() {
    const { tick } = replicated("copy");
    let said = tick(0, add(1), { type: "pods", pods: [{ nodeId: "web-1" }] });
    for (const nowMs of [1, 2, 3]) {
      said = tick(nowMs, answerTo(asked(said, "offer"), willing));
      said = tick(nowMs, answerTo(asked(said, "records"), refused));
      expect(said).toContainEqual({ type: "backupLost", peer: "web-1", cause: "refused" });
    }
    expect(asked([...said, ...tick(1_000)], "offer")).toEqual([]);
    return tick;
  }

  test("gets none for a while if there is another pod", () => {
    const pods = [{ nodeId: "web-1" }, { nodeId: "web-2" }];
    const said = afterThreeLosses()(30_000, { type: "pods", pods });
    expect(asked(said, "offer")).toMatchObject([{ to: "web-2" }]);
  });

  test("gets a second chance within seconds if there is no other, and a third after a restart", () => {
    const tick = afterThreeLosses();
    const records = tick(6_001, answerTo(asked(tick(6_000), "offer"), willing));
    tick(6_002, answerTo(asked(records, "records"), refused));
    expect(asked(tick(20_000), "offer")).toEqual([]);
    const pods = [{ nodeId: "web-1", incarnation: 2 }];
    expect(asked(tick(25_000, { type: "pods", pods }), "offer")).toHaveLength(1);
  });

  test("is asked again at once if this one is ending", () => {
    expect(asked(afterThreeLosses()(1_001, { type: "stopping" }), "offer")).toHaveLength(1);
  });
});

test("one pause that delays several messages keeps the backup, and two in a row lose it", () => {
  const { whole, tick } = replicated("copy");
  const kept = { case: "kept", value: create(KeptSchema) } as const;
  tick(1, answerTo(tick(0, { type: "pods", pods: [{ nodeId: "web-1" }] }), willing));
  const answers = [tick(2, add(1)), tick(3, add(2))].map((sent) => answerTo(sent, kept));
  tick(1_200, ...answers);
  expect(whole.isRedundant).toBe(true);
  const said = tick(2_400, answerTo(tick(1_200, add(3)), kept));
  expect(said).toContainEqual({ type: "backupLost", peer: "web-1", cause: "slow" });
  expect(whole.isRedundant).toBe(false);
});

test("a pod that is about to drop items tells nobody that it has them", () => {
  const { tick } = replicated("copy");
  const peer = { nodeId: "web-1", incarnation: 3 };
  tick(1, answerTo(tick(0, { type: "pods", pods: [peer] }), willing));
  const value = create(RefusedSchema, { code: "TAKEN_OVER" });
  tick(3, answerTo(tick(2, add(1)), { case: "refused", value }));
  const request = { case: "claim", value: create(ClaimSchema) } as const;
  expect(tick(4, { type: "podRequest", peer, call: 1, request, memory: "ok" })).toMatchObject([
    { type: "sendResponse", response: { case: "refused" } },
  ]);
});

test("a copy goes to another machine where there is one", () => {
  const { whole, tick } = replicated("copy");
  const pods = [
    { nodeId: "near", isSameHost: true },
    { nodeId: "far", isSameHost: false },
  ];
  const offers = tick(0, { type: "pods", pods });
  // The one on the same machine started last.
  const answers = offers.flatMap((effect): ReplicatedQueueInput[] => {
    if (effect.type !== "sendRequest") return [];
    const said = { isWilling: true, runningMs: effect.to === "near" ? 1 : 9_000, isEnding: false };
    const value = { $typeName: "spillway.queues.v1.Offered", ...said } as const;
    return [{ type: "podResponse", call: effect.call, response: { case: "offered", value } }];
  });
  expect(answers.length).toBe(2);
  tick(1, ...answers);
  expect(whole.backup?.nodeId).toBe("far");
});

test("a pod that starts again and again fills no list of those that keep its queue", () => {
  const { whole, tick } = replicated("memory");
  const value = create(RecordsSchema, { copy: 1, isWhole: true });
  const asked = (incarnation: number): ReplicatedQueueInput => ({
    type: "podRequest",
    peer: { nodeId: "web-1", incarnation },
    call: 1,
    memory: "ok",
    request: { case: "records", value },
  });
  for (let start = 1; start <= 50; start += 1) tick(start, asked(start));
  tick(50, { type: "primaryLost", nodeId: "web-1" });
  expect(whole.lostPods().length).toBe(10);
});

test("a queue that resumes after a refused hand-over applies what was configured meanwhile", () => {
  const { queue, whole, tick } = replicated("copy");
  const acknowledged = { case: "kept", value: create(KeptSchema) } as const;
  tick(1, answerTo(tick(0, { type: "pods", pods: [{ nodeId: "web-1" }] }), willing));
  tick(3, answerTo(tick(2, add(1)), acknowledged));
  const give = tick(4, { type: "handOver" });
  expect(whole.isHandedOver).toBe(true);
  tick(5, { type: "remove", untilMs: 60_000 });
  expect(queue.removedUntilMs).not.toBe(60_000);
  tick(6, answerTo(give, { case: "refused", value: create(RefusedSchema) }));
  expect(queue.removedUntilMs).toBe(60_000);
});
