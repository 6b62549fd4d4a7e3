/** Lists and counts select jobs with the same filter. */
import { expect } from "vitest";
import type { JobFilter } from "../../clients/typescript/index.ts";
import type { Json } from "../support/manifests.ts";
import type { Queue } from "./rig/queue.ts";
import { hourMs, refusalOf, reject, Subject } from "./rig/scenario.ts";

export const filters = new Subject("filters");

async function expectSelected(queue: Queue, filter: JobFilter, ids: string[]): Promise<void> {
  const count = Object.values(await queue.counts(filter)).reduce((sum, it) => sum + it, 0);
  expect([await queue.ids(filter), count], JSON.stringify(filter)).toEqual([ids, ids.length]);
}

filters.scenario("each field selects the same jobs in a list and in a count", async (queue) => {
  const done = await queue.addEnded({ failures: 1 }, { tenant: "ann" });
  const dead = await queue.addEnded({ reject }, { kind: "mail", tenant: "ann" });
  const retried = await queue.add({ failures: 1, retryMs: hourMs }, { kind: "mail" });
  await queue.reaches(retried, "delayed");
  await queue.pause();
  const delayed = await queue.add({}, { delayMs: hourMs, tenant: "bob" });
  const ready = await queue.add({}, { kind: "report" });
  const cancelled = await queue.add({}, { kind: "report", tenant: "bob" });
  await queue.cancel(cancelled);
  expect(await queue.counts()).toEqual({ done: 1, dead: 1, delayed: 2, ready: 1, cancelled: 1 });
  const cases: [JobFilter, string[]][] = [
    [{}, [done, dead, retried, delayed, ready, cancelled]],
    [{ state: "delayed" }, [retried, delayed]],
    [{ state: "ready" }, [ready]],
    [{ kind: "mail" }, [dead, retried]],
    [{ kind: "" }, [done, delayed]],
    [{ tenant: "ann" }, [done, dead]],
    [{ tenant: "" }, [retried, ready]],
    [{ code: "NO" }, [dead]],
    [{ code: "NOT_YET" }, [retried]],
    [{ code: "CANCELLED" }, [cancelled]],
    [{ kind: "report", tenant: "bob" }, [cancelled]],
    [{ olderThanMs: hourMs }, []],
  ];
  for (const [filter, ids] of cases) await expectSelected(queue, filter, ids);
});

filters.scenario("a list has the request, the labels and the failure of a job", async (queue) => {
  const labels = { kind: "mail", tenant: "ann" };
  await queue.addEnded({ reject }, labels);
  const task = { failures: 1, retryMs: hourMs };
  await queue.reaches(await queue.add(task, labels), "delayed");
  expect((await queue.list()).jobs).toMatchObject([
    { ...labels, state: "dead", request: { reject }, failure: { code: "NO", message: "No." } },
    { ...labels, state: "delayed", request: task, failure: { code: "NOT_YET" }, failedAttempts: 1 },
  ]);
});

filters.scenario("a job has its tenant in a list after it has ended", async (queue) => {
  await queue.addEnded({}, { tenant: "ann" });
  await queue.cancel(await queue.add({}, { delayMs: hourMs, tenant: "bob" }));
  expect((await queue.list()).jobs).toMatchObject([
    { state: "done", tenant: "ann" },
    { state: "cancelled", tenant: "bob" },
  ]);
});

filters.scenario("an error without a code is found by the name of its class", async (queue) => {
  const id = await queue.addEnded({ throws: "Order 12 broke." }, { maxAttempts: 1 });
  await queue.addEnded({ reject: { ...reject, code: "Error_12345678" } });
  await expectSelected(queue, { code: "Error" }, [id]);
});

filters.scenario("a list comes in pages, the oldest job first", async (queue) => {
  const ids = [];
  for (const hours of [3, 1, 4, 2]) ids.push(await queue.add({}, { delayMs: hours * hourMs }));
  const first = await queue.list({}, { limit: 2 });
  const second = await queue.list({}, { limit: 2, cursor: first.next });
  const pages = [first, second].map(({ jobs }) => jobs.map(({ id }) => id));
  expect([...pages, second.next]).toEqual([ids.slice(0, 2), ids.slice(2), undefined]);
});

filters.scenario("the pages of a tenant have each of its jobs, also after a gap", async (queue) => {
  const own: string[] = [];
  for (const tenant of "aaaaaabaabbbbbbbaaaa") {
    const id = await queue.add({}, { tenant, delayMs: hourMs });
    if (tenant === "a") own.push(id);
  }
  const listed: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await queue.list({ tenant: "a" }, { limit: 2, cursor });
    listed.push(...page.jobs.map(({ id }) => id));
    cursor = page.next;
  } while (cursor !== undefined);
  expect(listed).toEqual(own);
});

filters.scenario(
  "an age counts from the end, or else from the last failure, or else from the add",
  { needs: ["clock"] },
  async (queue) => {
    const sleep = { sleep: "rest", durationMs: hourMs };
    const early = await queue.addEnded();
    const waiting = await queue.add({}, { delayMs: hourMs });
    const sleeper = await queue.add({ steps: [sleep] }, { delayMs: 1_000 });
    const flaky = await queue.add({ steps: [{ step: "pay", failures: 1, retryMs: 1_000 }, sleep] });
    const retried = await queue.add({ failures: 1, retryMs: hourMs }, { delayMs: 1_000 });
    const late = await queue.add({}, { delayMs: 1_000 });
    await queue.wait(1_600);
    const old = [early, waiting, sleeper, flaky];
    await expectSelected(queue, { olderThanMs: 2_200 }, []);
    await expectSelected(queue, { olderThanMs: 1_200 }, old);
    await expectSelected(queue, { olderThanMs: 200 }, [...old, retried, late]);
  },
);

filters.scenario(
  "a redriven job keeps the code and the time of its last failure",
  { needs: ["clock"] },
  async (queue) => {
    const id = await queue.addEnded({ reject });
    await queue.pause();
    await queue.wait(1_000);
    await queue.redriveMany({ all: true });
    await queue.wait(300);
    await expectSelected(queue, { state: "ready", code: "NO", olderThanMs: 800 }, [id]);
  },
);

filters.scenario("an invalid filter is refused", async (queue) => {
  const invalid: Json[] = [
    { state: "failed" },
    { kind: "send mail" },
    { tenant: "k".repeat(257) },
    { code: "" },
    { batchId: "send" },
  ];
  for (const filter of invalid) {
    const codes = [await refusalOf(queue.counts(filter)), await refusalOf(queue.list(filter))];
    expect(codes, JSON.stringify(filter)).toEqual(["INVALID_ARGUMENT", "INVALID_ARGUMENT"]);
  }
  for (const page of [{ limit: 0 }, { limit: 1_001 }, { cursor: "junk" }]) {
    expect(await refusalOf(queue.list({}, page)), JSON.stringify(page)).toBe("INVALID_ARGUMENT");
  }
});
