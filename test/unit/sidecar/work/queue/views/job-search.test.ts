import { expect, test } from "vitest";
import {
  type JobSearch,
  searchJobs,
} from "../../../../../../sidecar/work/queue/views/job-search.ts";
import { DemandRig } from "../../../../../support/demand-rig.ts";
import { restoreQueue } from "../../queue-steps.ts";

function search({ queue }: DemandRig, query: Partial<JobSearch>) {
  const { jobs, next } = searchJobs(new Map([[0, queue]]), { limit: 100, ...query }, 0);
  return { found: jobs.map(({ age }) => age.sequence), next };
}

test("each filter finds its jobs, including finished ones, newest first", () => {
  const rig = new DemandRig();
  const first = rig.worker("first");
  const second = rig.worker("second");
  const done = rig.add({ orderingKey: "BAD" });
  first.credit(1);
  first.fail(undefined, { delayMs: 0 });
  second.credit(1);
  second.complete();
  const dead = rig.add({ idempotencyKey: "order-1" });
  second.credit(1);
  second.reject();
  const delayed = rig.add();
  second.credit(1);
  second.fail(undefined, { delayMs: 60_000 });
  const running = rig.add({ orderingKey: "order-1" });
  first.credit(1);
  first.started();
  const ready = rig.add();
  const found = (query: Partial<JobSearch>) => search(rig, query).found;
  expect(found({})).toEqual([ready, running, delayed, dead, done]);
  for (const [state, sequence] of Object.entries({ ready, running, delayed, dead, done })) {
    expect(found({ state: state as JobSearch["state"] })).toEqual([sequence]);
  }
  expect(found({ key: "order-1" })).toEqual([running, dead]);
  expect(found({ code: "BAD" })).toEqual([delayed, dead]);
  expect(found({ search: "BAD" })).toEqual([delayed, dead, done]);
  expect(found({ worker: "first" })).toEqual([running, done]);
  expect(found({ worker: "second", key: "order-1" })).toEqual([dead]);
});

test("a text finds a short id, a part of an error, a Demand, and a finished job's key", () => {
  const rig = new DemandRig();
  const worker = rig.worker("worker", 2);
  const done = rig.add({ tenant: "customer-7" });
  worker.complete();
  const dead = rig.add();
  worker.reject();
  const end = rig.job(done).id.slice(-10);
  const texts = [end, `…${end}`, "customer-7", "Did Not", "thumbs", "nothing-at-all"];
  const found = texts.map((text) => search(rig, { search: text }).found);
  expect(found).toEqual([[done], [done], [done], [dead], [dead, done], []]);
});

test("a search stops after 10,000 jobs, but finds a rare state beyond them at once", () => {
  const rig = new DemandRig({ queue: { maxJobs: 20_000 } });
  const worker = rig.worker("worker", 2);
  const dead = rig.add({ idempotencyKey: "old" });
  worker.reject();
  const running = rig.add();
  for (let index = 0; index < 9_999; index++) rig.add();
  const first = search(rig, { key: "old" });
  expect(first).toMatchObject({ found: [], next: { sequence: running } });
  expect(search(rig, { key: "old", after: first.next })).toEqual({ found: [dead] });
  expect(search(rig, { state: "dead" })).toEqual({ found: [dead] });
  expect(search(rig, { state: "running" })).toEqual({ found: [running] });
});

test("after a failover, jobs are listed by their age, whichever has ended first", () => {
  const rig = new DemandRig();
  const sequences = [1, 2, 3].map(() => (rig.elapse(10), rig.add())).toReversed();
  for (const sequence of sequences) rig.cancel(sequence);
  expect(search(restoreQueue(rig, new DemandRig()), {}).found).toEqual(sequences);
});
