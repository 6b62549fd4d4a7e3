import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  type ListPosition,
  listStart,
  mergeJobs,
  type PrimaryPage,
} from "../../../../cli/console/merge-jobs.ts";

interface Job {
  readonly id: number;
  readonly createdAtMs: number;
  readonly matches: boolean;
}

type Pods = Record<string, Job[]>;

const newestFirst = (left: Job, right: Job): number =>
  right.createdAtMs - left.createdAtMs || right.id - left.id;

/** A sidecar's response: it stops at `limit` matches, or after examining `maxExamined` jobs. */
function pageOf(
  nodeId: string,
  all: readonly Job[],
  cursor: string | undefined,
  { limit, maxExamined }: { limit: number; maxExamined: number },
): PrimaryPage {
  const rest = all
    .filter((it) => cursor === undefined || newestFirst(JSON.parse(cursor), it) < 0)
    .sort(newestFirst);
  const examined: Job[] = [];
  for (const job of rest.slice(0, maxExamined)) {
    if (examined.filter((it) => it.matches).length < limit) examined.push(job);
  }
  const place = (it: Job) => ({ cursor: JSON.stringify(it), createdAtMs: it.createdAtMs });
  const fields = { demand: "d", state: "ready", priority: 0, attemptCount: 0 } as const;
  const details = { waitsForRetry: false, isSleeping: false, attempts: [] };
  const last = examined.length < rest.length ? examined.at(-1) : undefined;
  const jobs = examined
    .filter((it) => it.matches)
    .map((it) => ({ ...fields, ...details, ...place(it), id: String(it.id) }));
  return { nodeId, jobs, next: last && place(last) };
}

/**
 * Reads all pages, and returns the ids of each.
 * @param between Called after each page. It may change the pods and the position.
 */
function readAll(
  pods: Pods,
  sizes: { limit: number; maxExamined: number },
  between: (pageCount: number, position: ListPosition) => void = () => {},
): number[][] {
  const pages: number[][] = [];
  for (let from: ListPosition | undefined = listStart; from !== undefined;) {
    const { cursors } = from;
    const responses = Object.entries(pods).map(([id, all]) =>
      pageOf(id, all, cursors.get(id), sizes),
    );
    const { jobs, next } = mergeJobs(responses, from, sizes.limit);
    if (pages.push(jobs.map(({ id }) => Number(id))) > 500) throw new Error("no end");
    if (next !== undefined) between(pages.length, next);
    from = next;
  }
  return pages;
}

const sizes = fc.record({
  limit: fc.integer({ min: 1, max: 5 }),
  maxExamined: fc.integer({ min: 1, max: 8 }),
});

/** Jobs with many equal times, each at one of three pods or at two. */
const placedJobs = fc
  .array(
    fc.record({
      createdAtMs: fc.nat(12),
      matches: fc.boolean(),
      pods: fc.subarray(["a", "b", "c"], { minLength: 1, maxLength: 2 }),
    }),
    { maxLength: 40, size: "max" },
  )
  .map((all) => all.map((job, id) => ({ ...job, id })));

function podsOf(jobs: readonly (Job & { pods: string[] })[]): Pods {
  const own = (pod: string) => jobs.filter(({ pods }) => pods.includes(pod));
  return { a: own("a"), b: own("b"), c: own("c") };
}

function expectEachOnceInOrder(pages: number[][], jobs: readonly Job[]): void {
  const matching = jobs.filter(({ matches }) => matches).sort(newestFirst);
  const listed = pages.flat();
  expect(listed.toSorted()).toEqual(matching.map(({ id }) => id).toSorted());
  expect(listed.map((id) => jobs[id]?.createdAtMs)).toEqual(matching.map((it) => it.createdAtMs));
}

test("each job is listed once and in order, also if pods stop early or two have it", async () => {
  await fc.assert(
    fc.property(placedJobs, sizes, (jobs, size) => {
      const pages = readAll(podsOf(jobs), size);
      expectEachOnceInOrder(pages, jobs);
      expect(Math.max(...pages.map(({ length }) => length))).toBeLessThanOrEqual(size.limit);
    }),
  );
});

test("a pod that restarts and forgets its cursor repeats nothing", async () => {
  await fc.assert(
    fc.property(placedJobs, sizes, fc.nat(5), (jobs, size, restartsAfter) => {
      const pages = readAll(podsOf(jobs), size, (pageCount, { cursors }) => {
        if (pageCount === restartsAfter) (cursors as Map<string, string>).delete("a");
      });
      expectEachOnceInOrder(pages, jobs);
    }),
  );
});

test("a queue that gets another primary between two pages is neither skipped nor doubled", async () => {
  const failover = fc.record({ afterPage: fc.nat(5), shiftMs: fc.nat(3), isGone: fc.boolean() });
  await fc.assert(
    fc.property(placedJobs, sizes, failover, (all, size, { afterPage, shiftMs, isGone }) => {
      const jobs = all.map((it) => ({ ...it, pods: it.pods.slice(0, 1) }));
      const pods = podsOf(jobs);
      const pages = readAll(pods, size, (pageCount, { cursors }) => {
        if (pageCount !== afterPage) return;
        (cursors as Map<string, string>).delete("b");
        const moved = pods["a"]?.splice(0) ?? [];
        pods["b"]?.push(...moved.map((it) => ({ ...it, createdAtMs: it.createdAtMs + shiftMs })));
        if (isGone) delete pods["a"];
      });
      const matching = jobs.filter(({ matches }) => matches).map(({ id }) => id);
      expect(pages.flat().toSorted()).toEqual(matching.toSorted());
    }),
  );
});

const at = (...ids: number[]) => ids.map((id) => ({ id, createdAtMs: id, matches: true }));

test("an unresponsive pod does not block paging, and its jobs follow when it responds", () => {
  const pods: Pods = { a: at(9, 7, 5, 3) };
  const pages = readAll(pods, { limit: 2, maxExamined: 10 }, () => (pods["b"] = at(8, 4)));
  expect(pages.map(String)).toEqual(["9,7", "8,5", "4,3"]);
});

test("a job that was added after the first page is not on a later one", () => {
  const pods: Pods = { a: at(9, 7, 5), b: [] };
  const pages = readAll(pods, { limit: 2, maxExamined: 10 }, () => (pods["b"] = at(5_000)));
  expect(pages.flat()).toEqual([9, 7, 5]);
});
