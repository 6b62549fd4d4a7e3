/** A queue that gets many inputs in one tick computes and emits their effects only once. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Lease, SettledStatus } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { DemandEffect } from "../../../../../sidecar/work/queue/demand-events.ts";
import { DemandRig, type RigWorker, rigLease, sentTo } from "../../../../support/demand-rig.ts";

/** Messages of one kind to a channel, by the sequences of the jobs that they name. */
function settledLists(effects: readonly DemandEffect[], channel: number): number[][] {
  return sentTo(effects, channel).flatMap((kind) =>
    kind.case === "settled" ? [kind.value.leases.map(({ sequence }) => Number(sequence))] : [],
  );
}

function deliverSizes(effects: readonly DemandEffect[], channel: number): number[] {
  return sentTo(effects, channel).flatMap((kind) =>
    kind.case === "deliver" ? [kind.value.jobs.length] : [],
  );
}

/** Two workers with so many jobs each. */
function twoWorkers(each: number) {
  const rig = new DemandRig();
  const left = rig.worker("worker-0", each);
  const right = rig.worker("worker-1", each);
  rig.tick(() => {
    for (let index = 0; index < 2 * each; index++) addTo(rig);
  });
  return { rig, left, right };
}

/** Adds without looking at the answer, which comes at the end of the tick. */
function addTo(rig: DemandRig, call = 0): void {
  rig.handle({ type: "add", call, request: new Uint8Array([1]), options: {} });
}

function leasesOf(worker: RigWorker): Lease[] {
  return worker.deliveries().flatMap(({ lease }) => (lease === undefined ? [] : [lease]));
}

describe("a tick of many inputs", () => {
  test("sends one Deliver per channel", () => {
    const rig = new DemandRig();
    const workers = [rig.worker("worker-0", 3), rig.worker("worker-1", 2)];
    const effects = rig.tick(() => {
      for (let index = 0; index < 6; index++) addTo(rig);
    });
    expect(workers.map(({ channel }) => deliverSizes(effects, channel))).toEqual([[3], [2]]);
  });

  test("counts all credit that arrived during the tick", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const effects = rig.tick(() => {
      for (let index = 0; index < 6; index++) addTo(rig);
      worker.credit(3);
      worker.credit(-2);
    });
    expect(deliverSizes(effects, worker.channel)).toEqual([2]);
  });

  test("sends one Settled per channel for leases with the same status", () => {
    const { rig, left, right } = twoWorkers(3);
    const effects = rig.tick(() => {
      for (let index = 0; index < 3; index++) {
        left.complete(leasesOf(left)[index]);
        right.reject(leasesOf(right)[index]);
      }
    });
    expect(settledLists(effects, left.channel)).toEqual([[1, 3, 5]]);
    expect(settledLists(effects, right.channel)).toEqual([[2, 4, 6]]);
  });

  test("sends the responses for one lease in the order of its settlements", () => {
    const { rig, left } = twoWorkers(2);
    const [first = rigLease(0, 0), second = rigLease(0, 0)] = leasesOf(left);
    const effects = rig.tick(() => {
      left.complete(first);
      left.complete(second);
      left.fail(first);
      left.complete(first);
    });
    expect(settledLists(effects, left.channel)).toEqual([[1, 3], [1], [1]]);
    const statuses = sentTo(effects, left.channel).map(
      (kind) => kind.case === "settled" && kind.value.status,
    );
    const { ACCEPTED, STALE_LEASE } = SettledStatus;
    expect(statuses).toEqual([ACCEPTED, STALE_LEASE, ACCEPTED]);
  });

  test("records every outcome before it confirms any", () => {
    const { rig, left } = twoWorkers(4);
    const effects = rig.tick(() => {
      for (const lease of leasesOf(left)) left.complete(lease);
    });
    const types = effects.map(({ type }) => type).filter((type) => type !== "reply");
    expect(types).toEqual(["outcome", "outcome", "outcome", "outcome", "send"]);
  });

  test("splits confirmations of more than 1,000 leases over several messages", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1_000);
    for (let tick = 0; tick < 2; tick++) {
      rig.tick(() => {
        for (let index = 0; index < 750; index++) addTo(rig);
      });
      worker.credit(500);
    }
    const effects = rig.tick(() => {
      for (const lease of leasesOf(worker)) worker.complete(lease);
    });
    expect(settledLists(effects, worker.channel).map(({ length }) => length)).toEqual([1_000, 500]);
  });

  test("sends the effects of due timers before those of its inputs", () => {
    const { rig, left } = twoWorkers(1);
    rig.nowMs += 15_000;
    const effects = rig.tick(() => {
      left.complete();
    });
    const { ACCEPTED, LEASE_LOST } = SettledStatus;
    const words = sentTo(effects, left.channel).flatMap(({ case: name, value }) =>
      name === "settled" ? [value.status] : [],
    );
    expect(words).toEqual([LEASE_LOST, ACCEPTED]);
  });

  test("accepts waiting adds in order when its settlements free capacity", () => {
    const rig = new DemandRig({ queue: { maxJobs: 1, overflow: "wait" } });
    const worker = rig.worker("worker-0", 1);
    rig.add();
    const effects = rig.tick(() => {
      addTo(rig, 901);
      worker.complete();
      addTo(rig, 902);
    });
    const answered = effects.flatMap((effect) => (effect.type === "reply" ? [effect.call] : []));
    expect(answered).toEqual([901]);
    expect(rig.queue.snapshot(rig.nowMs).waiters).toBe(1);
  });
});

describe("a channel that closes in the same tick as its settlements", () => {
  function orderOf(effects: readonly DemandEffect[], channel: number): string[] {
    return effects.flatMap((effect) => {
      if (effect.type === "closeChannel" && effect.channelId === channel) return ["closeChannel"];
      if (effect.type !== "send" || effect.channelId !== channel) return [];
      return [effect.message.kind.case ?? ""];
    });
  }

  test("gets its Settled first when the worker leaves", () => {
    const { rig, left } = twoWorkers(1);
    const effects = rig.tick(() => {
      left.complete();
      left.send({ case: "leave", value: { reason: "" } });
    });
    expect(orderOf(effects, left.channel)).toEqual(["settled", "closeChannel"]);
  });

  test("gets its Settled first when the worker violates the protocol", () => {
    const { rig, left } = twoWorkers(1);
    const effects = rig.tick(() => {
      left.complete();
      left.send({ case: "credit", value: { limit: 1n, revision: 0n } });
    });
    expect(orderOf(effects, left.channel)).toEqual(["settled", "closeChannel"]);
  });

  test.each([
    { how: "the worker opens another one", incarnation: 1 },
    { how: "the worker's node has started again", incarnation: 2 },
  ])("gets its Settled first when $how", ({ incarnation }) => {
    const { rig, left } = twoWorkers(1);
    const effects = rig.tick(() => {
      left.complete();
      rig.open("worker-0", incarnation).hello();
    });
    expect(orderOf(effects, left.channel)).toEqual(["settled", "closeChannel"]);
  });
});

/** A step of the property below; numbers choose among what there is. */
type Step = readonly [what: string, which: number, how: number];

const steps = fc.array(
  fc.tuple(
    fc.constantFrom(
      ...["complete", "fail", "reject", "release", "started", "renew", "foreign", "cancel"],
      ...["redrive", "add", "addSame", "lost", "left", "leave", "return"],
    ),
    fc.nat(40),
    fc.nat(3),
  ),
  { maxLength: 40 },
);

/** Where ticks end: after which steps. */
const ends = fc.array(fc.boolean(), { minLength: 40, maxLength: 40 });

describe("the grouping of inputs into ticks", () => {
  test("does not affect jobs, outcomes, replies or messages while nothing is granted", async () => {
    await fc.assert(
      fc.property(steps, ends, (script, endsTurn) => {
        const oneByOne = playPaused(script, () => true);
        const inTurns = playPaused(script, (index) => endsTurn[index] === true);
        expect(inTurns).toEqual(oneByOne);
      }),
      { numRuns: 300 },
    );
  });
});

/**
 * Plays a script on twelve leases of three workers while the queue is paused: grants depend on
 * who has credit at the end of a tick, all else must not. Then the queue goes on, with one
 * worker that takes everything.
 */
function playPaused(script: readonly Step[], endsTurn: (index: number) => boolean): unknown {
  const rig = new DemandRig({ retry: { maxAttempts: 2 }, queue: { maxJobs: 20 } });
  const workers = ["worker-0", "worker-1", "worker-2"].map((nodeId) => rig.worker(nodeId, 4));
  for (let index = 0; index < 12; index++) rig.add();
  const leases = workers.flatMap((worker) => leasesOf(worker).map((lease) => ({ worker, lease })));
  rig.setPaused(true);
  const played: Played = { rig, workers, leases, homes: ["worker-0", "worker-1", "worker-2"] };
  const setUp = rig.effects.length;
  for (let start = 0; start < script.length;) {
    let end = start;
    while (end < script.length - 1 && !endsTurn(end)) end += 1;
    rig.tick(() => {
      for (let index = start; index <= end; index++) playStep(played, script[index], index);
    });
    start = end + 1;
  }
  const channels = new Set(
    rig.effects.flatMap((effect) => (effect.type === "send" ? [effect.channelId] : [])),
  );
  const said = [...channels].map((channel) => [
    channel,
    wordsTo(rig.effects.slice(setUp), channel),
  ]);
  const others = rig.effects
    .slice(setUp)
    .filter(({ type }) => type === "reply" || type === "outcome" || type === "closeChannel");
  rig.setPaused(false);
  const last = rig.open("worker-9");
  if (last.hello()?.case !== "admit") throw new Error("worker-9 was not let in");
  last.credit(1_000);
  rig.elapse(60_000);
  const granted = last.deliveries().map(({ lease, attempt }) => ({ lease, attempt }));
  return { said, others, granted, jobs: rig.list() };
}

interface Played {
  readonly rig: DemandRig;
  /** The channel of each worker that is open, or was last. */
  readonly workers: RigWorker[];
  readonly leases: readonly { readonly worker: RigWorker; readonly lease: Lease }[];
  readonly homes: readonly string[];
}

function playStep(played: Played, step: Step | undefined, index: number): void {
  if (step === undefined) return;
  const { rig, workers, leases, homes } = played;
  const [what, which, how] = step;
  const place = which % 12;
  const at = which % 3;
  const worker = workers[Math.floor(place / 4)];
  const held = leases[place]?.lease;
  const other = workers[(Math.floor(place / 4) + 1) % 3];
  const chosen = workers[at];
  if (worker === undefined || other === undefined || chosen === undefined) return;
  const call = 1_000 + index;
  if (what === "complete") worker.complete(held);
  else if (what === "fail") worker.fail(held, { retryable: how > 0, delayMs: how * 100 });
  else if (what === "reject") worker.reject(held);
  else if (what === "release") worker.release(held);
  else if (what === "started") worker.started(held);
  else if (what === "renew") worker.renew(held && [held]);
  else if (what === "foreign") other.complete(held);
  else if (what === "cancel") rig.handle({ type: "cancel", call, sequence: which });
  else if (what === "redrive") rig.handle({ type: "redrive", call, sequence: which });
  else if (what === "add") addTo(rig, call);
  else if (what === "addSame") {
    const request = new Uint8Array([how]);
    rig.handle({ type: "add", call, request, options: { idempotencyKey: `key${String(at)}` } });
  } else if (what === "lost" || what === "left") chosen.lost(what === "left");
  else if (what === "leave") chosen.send({ case: "leave", value: { reason: "" } });
  else if (what === "return") {
    const named = leases.filter((_, of) => Math.floor(of / 4) === at).slice(0, how + 1);
    const returned = rig.open(homes[at] ?? "", 1);
    returned.hello({ held: named.map(({ lease }) => lease) });
    workers[at] = returned;
  }
}

/** Words on leases to a channel, one by one in their order. */
function wordsTo(effects: readonly DemandEffect[], channel: number): unknown[] {
  return sentTo(effects, channel).flatMap((kind) =>
    kind.case === "settled"
      ? kind.value.leases.map((lease) => [lease, kind.value.status, kind.value.state])
      : [],
  );
}
