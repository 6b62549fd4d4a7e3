import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { BatchCallSchema } from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { PodMessage } from "../../../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import { contiguous } from "../../../../../runtime/pure/collections/gathered-bytes.ts";
import { isJobId } from "../../../../../sidecar/work/core/job-id.ts";
import { decodePodMessage, encodePodMessage } from "../../../../../sidecar/work/wire/pod-codec.ts";
import { PodsRig } from "../replication/pods-rig.ts";
import { jobIn } from "../../../../../sidecar/work/jobs/state-records.ts";

const numbers = [
  0,
  1,
  2,
  9,
  -1,
  0.5,
  2 ** 31 - 1,
  2 ** 32 - 1,
  1e13 - 1,
  2 ** 53 - 1,
  Infinity,
  NaN,
];
const states = ["ready", "running", "delayed", "done", "dead", "receipt", "hold", "key"];
const error = { code: "BAD", message: "it failed", retryable: true };

/** Every place in a message that holds a value. */
function placesIn(parent: object): [object, string][] {
  return Object.entries(parent).flatMap(([name, value]: [string, unknown]) => {
    if (name === "$typeName" || name === "case") return [];
    const isNested = typeof value === "object" && value !== null && !(value instanceof Uint8Array);
    return [[parent, name], ...(isNested ? placesIn(value) : [])];
  });
}

/** Gives one place another value: an extreme one, or that of the same field in another entry. */
function damage(message: PodMessage, place: number, choice: number): void {
  const places = placesIn(message);
  const [parent = {}, name = ""] = places[place % places.length] ?? [];
  const value: unknown = Reflect.get(parent, name);
  const others = places.flatMap(([it, field]) => (field === name ? [Reflect.get(it, field)] : []));
  const extremes: Record<string, unknown[]> = {
    number: numbers,
    bigint: [0n, 1n, 2n, 2n ** 53n - 1n],
    string: ["", "a", "b", "c", "x".repeat(5_000), ...states],
    boolean: [true, false],
    undefined: [...numbers, "", "key"],
  };
  const choices = [...(extremes[typeof value] ?? [undefined]), ...others];
  Reflect.set(parent, name, choices[choice % choices.length]);
}

/** Jobs in every state, two failovers, and a worker at each primary. */
function useQueue(rig: PodsRig): void {
  const keys = { idempotencyKey: "once", orderingKey: "order", tenant: "tenant" };
  const adds = [keys, {}, {}, {}, { delayMs: 500, uniqueKey: "u" }, { deadlineMs: 900 }];
  rig.give("b", ...adds.map((it) => rig.addInput(it)));
  for (const next of ["stopping", "ended", undefined] as const) {
    const say = rig.connectWorker();
    const earlier = rig.all("send").length;
    say({ case: "credit", value: { limit: 4n, revision: 1n } });
    const [done, failed, dead] = rig
      .all("send")
      .slice(earlier)
      .flatMap(({ message: { kind } }) =>
        kind.case === "deliver" ? kind.value.jobs.map(({ lease }) => lease) : [],
      );
    const checkpoint = Uint8Array.of(1);
    if (failed) say({ case: "save", value: { lease: failed, number: 1n, checkpoint } });
    if (done) say({ case: "complete", value: { lease: done } });
    if (failed) say({ case: "fail", value: { lease: failed, error } });
    if (dead) say({ case: "reject", value: { lease: dead, error } });
    const page = { jobs: [{ options: { kind: "mail", maxAttempts: 2 } }], next: "1" };
    const batch = create(BatchCallSchema, { id: "1.parent.0.mails", page });
    rig.give(
      rig.term.primary.nodeId,
      { type: "batch", call: 900, batch, contractTag: 0 },
      { type: "admin", call: 901, request: { case: "setPaused", value: next === "ended" } },
    );
    rig.add("b", keys);
    rig.wait(1_000);
    if (next !== undefined) rig.set(next, rig.term.primary.nodeId);
  }
}

/** @returns what another pod would get, or undefined if it would refuse it or it cannot be sent. */
function carried(message: PodMessage): PodMessage | undefined {
  try {
    return decodePodMessage(contiguous(encodePodMessage(message)));
  } catch {
    return undefined;
  }
}

/** A deadline that is no number makes a timer spin. Programs need job ids and valid dates. */
function expectSane(rig: PodsRig): void {
  const pods = ["a", "b", "c"].map((it) => rig.pod(it));
  expect(pods.map((it) => it.nextDeadlineMs())).not.toContain(NaN);
  for (const { queue } of pods) queue?.report(0);
  const jobs = [
    ...pods.flatMap(({ queue }) => queue?.list({}, { limit: 100, after: 0 }, 0).jobs ?? []),
    ...rig.all("addedJobEnded").flatMap(({ job }) => job ?? []),
  ];
  const replies = rig.all("reply").flatMap(({ reply }) => (reply.kind === "added" ? reply : []));
  expect([...jobs, ...replies].filter(({ id }) => !isJobId(id))).toEqual([]);
  expect(jobs.map(({ createdAtMs }) => new Date(createdAtMs).getTime())).not.toContain(NaN);
}

test("pods accept all messages of healthy pods", () => {
  const rig = new PodsRig({ retention: { maxJobs: 1 } });
  useQueue(rig);
  const messages = rig.all("sendToPod").map(({ message }) => message);
  expect(messages.map(carried)).toEqual(messages);
  const jobs = messages.flatMap(({ kind }) =>
    kind.case === "changes" ? (kind.value.records?.records ?? []) : [],
  );
  expect([...new Set(jobs.map(({ kind }) => jobIn(kind)?.state ?? kind.case))]).toEqual(
    expect.arrayContaining([
      "ready",
      "running",
      "delayed",
      "done",
      "dead",
      "keyBlock",
      "earlyDrop",
      "batch",
      "pause",
    ]),
  );
});

test("no message that is accepted makes a pod throw, hang, or show an invalid job", async () => {
  const damages = fc.array(fc.tuple(fc.nat(40), fc.nat(), fc.nat()), {
    minLength: 10,
    maxLength: 30,
  });
  const counts = { accepted: 0, refused: 0 };
  await fc.assert(
    fc.property(damages, (planned) => {
      const rig = new PodsRig({ retention: { maxJobs: 1 } });
      let index = -1;
      rig.carry = (message) => {
        index += 1;
        let result = decodePodMessage(contiguous(encodePodMessage(message)));
        for (const [at, place, choice] of planned) {
          const copy = at === index && result ? carried(result) : undefined;
          if (copy === undefined) continue;
          damage(copy, place, choice);
          const damaged = carried(copy);
          counts[damaged ? "accepted" : "refused"] += 1;
          result = damaged ?? result;
        }
        if (index > 10_000) throw new Error("the pods never stop talking");
        return result;
      };
      useQueue(rig);
      expectSane(rig);
    }),
    { numRuns: 100, endOnFailure: true },
  );
  expect(Math.min(counts.accepted, counts.refused)).toBeGreaterThan(100);
});
