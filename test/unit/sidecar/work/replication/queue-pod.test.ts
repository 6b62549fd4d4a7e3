/** The simulation covers faults. These tests cover what it cannot observe or rarely reaches. */
import { describe, expect, test } from "vitest";
import { SettledStatus } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { DemandReply } from "../../../../../sidecar/work/queue/demand-events.ts";
import { parseJobId } from "../../../../../sidecar/work/core/job-id.ts";
import { PodsRig } from "./pods-rig.ts";
import { jobIn } from "../../../../../sidecar/work/jobs/state-records.ts";

function toWorker(rig: PodsRig) {
  return rig.all("send").map(({ message }) => message.kind);
}

/** A worker gets and starts this many jobs. */
function work(rig: PodsRig, count: number) {
  const say = rig.connectWorker();
  say({ case: "credit", value: { limit: BigInt(count), revision: 1n } });
  const jobs = toWorker(rig).flatMap((it) => (it.case === "deliver" ? it.value.jobs : []));
  const leases = jobs.slice(-count).flatMap(({ lease }) => lease ?? []);
  say({ case: "started", value: { leases } });
  return { say, leases };
}

function changesOf(rig: PodsRig) {
  return rig
    .all("sendToPod")
    .flatMap(({ message: { kind } }) => (kind.case === "changes" ? kind.value : []));
}

function idOf(reply: DemandReply | undefined): string {
  if (reply?.kind !== "added") throw new Error(`the add got ${JSON.stringify(reply)}`);
  return reply.id;
}

describe("the next primary", () => {
  test.each(["ended", "stopping"] as const)(
    "has the same records when the first is %s",
    (state) => {
      const rig = new PodsRig();
      for (const key of ["1", "2", "3", "4", "5"]) rig.add("b", { idempotencyKey: key });
      rig.add("a", { delayMs: 60_000, deadlineMs: 90_000, priority: 7, orderingKey: "x" });
      const { say, leases } = work(rig, 4);
      const [done, failed, dead] = leases;
      const error = { code: "NO", message: "no", retryable: true };
      say({ case: "reject", value: { lease: dead, error } });
      say({ case: "fail", value: { lease: failed, error, delayMs: 30_000 } });
      say({ case: "complete", value: { lease: done, result: Uint8Array.of(9) } });
      const view = () => ({
        outcomes: leases.map(
          (it) => jobIn(rig.queue.record(Number(it.sequence), 0))?.outcomeNumber,
        ),
        jobs: rig.queue.list({}, { limit: 10, after: 0 }, 0).jobs,
        leases: leases.slice(3).map(({ sequence }) => {
          const { delivery, lease } = jobIn(rig.queue.record(Number(sequence), rig.nowMs)) ?? {};
          return [delivery, lease?.nodeId];
        }),
        attempts: leases.slice(0, 3).map((it) => rig.queue.details(Number(it.sequence), rig.nowMs)),
      });
      const before = view();
      rig.set(state, "a");
      expect(rig.term.primary.nodeId).toBe("c");
      expect(before.jobs.map((it) => it.state).sort()).toEqual([
        "dead",
        "delayed",
        "delayed",
        "done",
        "ready",
        "running",
      ]);
      expect(view()).toEqual(before);
    },
  );

  test("does not add a finished job again, when an add for an earlier primary arrives late", () => {
    const rig = new PodsRig({ retention: { maxAgeMs: 100 } });
    rig.add("b");
    const [late] = rig.all("sendToPod").filter(({ message }) => message.kind.case === "forward");
    const { say, leases } = work(rig, 1);
    say({ case: "complete", value: { lease: leases[0] } });
    rig.wait(700_000);
    rig.set("ended", "a");
    const from = { nodeId: "b", incarnation: 1 };
    rig.give("c", { type: "podMessage", from, message: late?.message ?? expect.unreachable() });
    expect(rig.queue.sequences()).toEqual([]);
  });

  test("never reuses a sequence or an outcome number", () => {
    const rig = new PodsRig({ retention: { maxAgeMs: 100 } });
    rig.add("b");
    const { say, leases } = work(rig, 1);
    say({ case: "complete", value: { lease: leases[0] } });
    rig.wait(700_000);
    expect(rig.queue.sequences()).toEqual([]);
    rig.set("ended", "a");
    const id = idOf(rig.add("b")());
    expect(rig.queue.sequenceOfForeign(id)).toBeGreaterThan(Number(leases[0]?.sequence));
    expect(rig.queue.lastOutcome()).toBe(1);
  });

  test("confirms a result again that the first had recorded", () => {
    const rig = new PodsRig();
    rig.add("b");
    const { say, leases } = work(rig, 1);
    const complete = { case: "complete", value: { lease: leases[0] } } as const;
    say(complete);
    rig.set("ended", "a");
    rig.connectWorker(leases)(complete);
    expect(rig.all("send").at(-1)).toMatchObject({
      at: "c",
      message: { kind: { value: { status: SettledStatus.ACCEPTED, state: "done" } } },
    });
  });

  test("gets no part of a tick whose changes have not all arrived", () => {
    const rig = new PodsRig();
    rig.isHeld = (_, to, { kind }) =>
      to === "c" && kind.case === "changes" && kind.value.records?.isCaughtUp === true;
    rig.effects.length = 0;
    rig.give("a", rig.addInput({}, 200_000), rig.addInput({}, 200_000));
    expect(changesOf(rig).map(({ records }) => records?.isCaughtUp)).toEqual([false, true]);
    expect(rig.all("reply")).toEqual([]);
    rig.set("ended", "a");
    expect(rig.queue.sequences()).toEqual([]);
  });
});

describe("an expired lease", () => {
  function failedAttemptsAfter(event: (rig: PodsRig) => void): number | undefined {
    const rig = new PodsRig();
    rig.add("b");
    const { leases } = work(rig, 1);
    event(rig);
    rig.wait(16_000);
    const job = rig.queue.job(Number(leases[0]?.sequence));
    expect(job?.state).not.toBe("running");
    return job?.failed;
  }

  test("counts as an attempt while the queue is healthy", () => {
    expect(failedAttemptsAfter(() => undefined)).toBe(1);
  });

  test("does not count as an attempt after a failover", () => {
    expect(failedAttemptsAfter((rig) => rig.set("ended", "a"))).toBe(0);
  });

  test("does not count as an attempt while the backup is unresponsive", () => {
    const silence = (rig: PodsRig): void => {
      rig.isAuthorityAway = true;
      rig.isHeld = (from) => from === "c";
    };
    expect(failedAttemptsAfter(silence)).toBe(0);
  });
});

describe("backups", () => {
  test("a switchover copies no record, and the old primary stays until another is filled", () => {
    const rig = new PodsRig();
    rig.give("b", ...Array.from({ length: 2_000 }, () => rig.addInput()));
    rig.effects.length = 0;
    rig.isHeld = (_, to) => to === "b";
    rig.set("stopping", "a");
    rig.wait(2_000);
    const toOld = rig
      .all("sendToPod")
      .flatMap(({ to, message: { kind } }) =>
        to === "a" && kind.case === "changes" ? (kind.value.records?.records ?? []) : [],
      );
    expect(toOld).toEqual([]);
    expect(rig.pod("c").isRedundant(rig.nowMs)).toBe(true);
    rig.wait(2_000);
    expect(rig.pod("a").canEnd).toBe(false);
    rig.release();
    rig.wait(2_000);
    expect(rig.term).toMatchObject({ primary: { nodeId: "c" }, backup: { nodeId: "b" } });
    expect(rig.pod("a").canEnd).toBe(true);
    expect(rig.pod("b").replicaRecords).toBe(2_000);
  });

  test("changes are batched, and sent without waiting for the confirmation of earlier ones", () => {
    const rig = new PodsRig();
    rig.isHeld = (from) => from === "c";
    rig.effects.length = 0;
    for (let count = 0; count < 2_002; count++) rig.add("a");
    expect(changesOf(rig).map((it) => it.records?.records.length)).toEqual([
      1, 1, 500, 500, 500, 500,
    ]);
    expect(rig.all("reply")).toEqual([]);
    rig.release();
    expect(rig.all("reply")).toHaveLength(2_002);
  });

  test("each large request is sent once, and the next primary has the latest", () => {
    const rig = new PodsRig();
    for (const sizeBytes of [5_000, 6_000]) rig.add("a", { uniqueKey: "cart" }, sizeBytes);
    const { say, leases } = work(rig, 1);
    say({ case: "release", value: { lease: leases[0] } });
    const records = changesOf(rig).flatMap((it) => it.records?.records ?? []);
    const jobs = records.filter((it) => it.sequence === leases[0]?.sequence);
    expect(jobs.map(({ kind }) => jobIn(kind)?.request.length)).toEqual([5_000, 6_000, 0, 0]);
    rig.set("ended", "a");
    expect(rig.queue.details(Number(leases[0]?.sequence), 0)?.request).toHaveLength(6_000);
  });

  /** The primary `a` has one job, and has proposed `b` while the authority is away. */
  function withProposedBackup(): PodsRig {
    const rig = new PodsRig();
    rig.add("a");
    rig.set("stopping", "c");
    rig.isHeld = (from, to) => from === "b" || to === "b";
    rig.wait(4_000);
    expect(rig.term.backup).toBeUndefined();
    rig.isAuthorityAway = true;
    rig.release();
    rig.wait(11_000);
    expect(rig.pod("b").phase).toBe("backup");
    return rig;
  }

  test("an add is acknowledged only when a proposed backup has confirmed it", () => {
    const rig = withProposedBackup();
    rig.isHeld = (from) => from === "b";
    const reply = rig.add("a");
    expect(reply()).toBeUndefined();
    rig.release();
    expect(reply()).toMatchObject({ kind: "added" });
  });

  test("a proposed backup takes over even if the authority never got the proposal", () => {
    const rig = withProposedBackup();
    rig.isAuthorityAway = false;
    rig.set("ended", "a");
    expect(rig.term).toMatchObject({ queueId: 77, primary: { nodeId: "b" } });
    expect(rig.queue.openJobs).toBe(1);
  });

  test("an old replica continues as a new queue when the lone primary is lost", () => {
    const rig = new PodsRig();
    const kept = idOf(rig.add("b")());
    rig.isHeld = (from, to, { kind }) => from === "c" || (to !== "a" && kind.case === "changes");
    rig.wait(5_000);
    expect(rig.term).toMatchObject({ primary: { nodeId: "a" }, backup: undefined });
    const lost = idOf(rig.add("b")());
    rig.set("ended", "a");
    expect(rig.review()).toBe("oldReplica");
    expect(rig.term.queueId).not.toBe(77);
    expect(rig.queue.list({}, { limit: 9, after: 0 }, 0).jobs).toMatchObject([{ id: kept }]);
    rig.release();
    expect(rig.all("addedJobEnded")).toMatchObject([{ at: "b", id: lost, job: undefined }]);
  });
});

describe("an add", () => {
  test("has a job id of its own pod, and its outcome goes to each pod that added it", () => {
    const rig = new PodsRig();
    const [first, second] = ["b", "c"].map((at) => rig.add(at, { idempotencyKey: "key" })());
    const id = idOf(first);
    expect(parseJobId(id)?.nodeId).toBe("b");
    expect([first, second]).toMatchObject([{ created: true }, { id, created: false }]);
    const { say, leases } = work(rig, 1);
    say({ case: "complete", value: { lease: leases[0], result: Uint8Array.of(9) } });
    const ended = { id, job: { state: "done", outcome: { result: Uint8Array.of(9) } } };
    expect(rig.all("addedJobEnded")).toMatchObject(["b", "c"].map((at) => ({ at, ...ended })));
  });

  test("without an outcome is remembered by no pod, until one watches it, also across a failover", () => {
    const rig = new PodsRig();
    const [unwatched = "", id = ""] = [1, 2].map(() =>
      idOf(rig.add("b", { withoutOutcome: true })()),
    );
    expect(rig.pod("b").awaits(unwatched)).toBe(false);
    rig.give("c", { type: "watchJob", id });
    rig.set("ended", "a");
    const { say, leases } = work(rig, 2);
    for (const lease of leases) say({ case: "complete", value: { lease } });
    expect(rig.all("addedJobEnded")).toMatchObject([{ at: "c", id, job: { state: "done" } }]);
  });

  test("gets QUEUE_AWAY with its id after 20 s", () => {
    const rig = new PodsRig();
    rig.isHeld = (_, to) => to === "b";
    const reply = rig.add("b");
    rig.wait(19_900);
    expect(reply()).toBeUndefined();
    rig.wait(600);
    const [value] = rig.queue.list({}, { limit: 1, after: 0 }, 0).jobs.map(({ id }) => id);
    expect(reply()).toMatchObject({ refusal: { code: "QUEUE_AWAY", value } });
  });

  test("waits for capacity without a timeout, unless its caller has gone", () => {
    const rig = new PodsRig({ queue: { maxJobs: 1, overflow: "wait" } });
    rig.add("b");
    const gone = rig.addInput();
    rig.give("b", gone);
    const reply = rig.add("b");
    rig.wait(60_000);
    rig.give("b", { type: "addCancelled", call: gone.call });
    expect(reply()).toBeUndefined();
    const { say, leases } = work(rig, 1);
    say({ case: "complete", value: { lease: leases[0] } });
    expect(reply()).toMatchObject({ kind: "added" });
    expect(rig.queue.jobCount).toBe(2);
  });

  test("gets the primary's refusal with its limit", () => {
    const rig = new PodsRig({ queue: { maxJobs: 1, overflow: "refuse" } });
    rig.add("b");
    const refusal = { code: "QUEUE_FULL", bound: 1, value: 1, retryAfterMs: 1_000 };
    expect(rig.add("c")()).toMatchObject({ refusal });
  });

  test("that its pod refuses still gets its first id, if it is a repeat", () => {
    const rig = new PodsRig();
    const origin = { producerId: "program", number: 1, confirmedThrough: 0, isRepeat: true };
    const id = idOf(rig.add("b", { origin })());
    expect(rig.add("c", { origin, priority: 99 })()).toMatchObject({ id });
    const other = rig.add("c", { origin: { ...origin, number: 2 }, priority: 99 })();
    expect(other).toMatchObject({ refusal: { code: "INVALID_ARGUMENT", value: 99 } });
  });

  test("is refused at once while 9,000 wait for the primary", () => {
    const rig = new PodsRig();
    rig.isHeld = (from) => from === "b";
    rig.give("b", ...Array.from({ length: 9_000 }, () => rig.addInput()));
    expect(rig.add("b")()).toMatchObject({ refusal: { code: "TOO_MANY_WAITERS", bound: 9_000 } });
  });

  test("is forwarded while the adds of another tenant wait for room", () => {
    const rig = new PodsRig({ queue: { maxJobs: 9, overflow: "wait" } });
    rig.give("b", ...Array.from({ length: 9_000 }, () => rig.addInput({ tenant: "flood" })));
    rig.give("b", ...Array.from({ length: 1_000 }, () => rig.addInput({ tenant: "flood" })));
    expect(rig.add("b", { tenant: "small" })()?.kind).toBe("added");
  });
});

test("a call that was not confirmed is refused when its pod loses the queue", () => {
  const rig = new PodsRig();
  const sequence = rig.queue.sequenceOfForeign(idOf(rig.add("b")())) ?? 0;
  rig.isHeld = (from, to) => from === "a" || to === "a";
  rig.give("a", { type: "cancel", call: 900, sequence });
  rig.wait(6_000);
  const refusal = { code: "QUEUE_AWAY" };
  expect(rig.all("reply").at(-1)).toMatchObject({ call: 900, reply: { refusal } });
  expect(rig.queue.job(sequence)?.state).toBe("ready");
});

test("a backup on the primary's host is replaced, but only by a pod on another host", () => {
  const rig = new PodsRig();
  for (const nodeId of ["b", "c"]) rig.place(nodeId, "a");
  rig.wait(2_000);
  expect(rig.term).toMatchObject({ number: 2, backup: { nodeId: "c" } });
  rig.place("b", "elsewhere");
  rig.wait(2_000);
  expect(rig.term).toMatchObject({ number: 3, backup: { nodeId: "b" } });
});

describe("the backup of an idle queue, whose connection to the primary is lost", () => {
  function disconnected(): PodsRig {
    const rig = new PodsRig();
    rig.wait(2_000);
    expect([rig.pod("c").isHibernating, rig.pod("c").waitsForTerm(rig.nowMs)]).toEqual([
      true,
      false,
    ]);
    rig.frozen = "a";
    rig.give("c", { type: "podDisconnected", nodeId: "a" });
    return rig;
  }

  test("wakes up, and takes over", () => {
    const rig = disconnected();
    rig.wait(5_000);
    expect(rig.term.primary.nodeId).toBe("c");
  });

  test("says that it waits for the authority, so that its sidecar does not back off", () => {
    const rig = disconnected();
    rig.isAuthorityAway = true;
    rig.wait(5_000);
    expect(rig.pod("c").waitsForTerm(rig.nowMs)).toBe(true);
  });
});
