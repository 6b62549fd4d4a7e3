import { request } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { apiLimits } from "../../../../../../sidecar/http/limits.ts";
import { appServerOf, nodeServiceOf } from "../../../../../support/app-server.ts";
import { eventually } from "../../../../../support/eventually.ts";
import { FakeTime } from "../../../../../support/fake-time.ts";
import { ReplicatedPods } from "../../../../../unit/sidecar/work/replicated-pods.ts";
import { temporaryFolder } from "../../../../../support/temporary-folder.ts";

const url = "/v1/demands/echo/jobs/bulk";

/** The priority of each entry is the last digit of its index. */
function bodyOf(sizesBytes: readonly number[]) {
  const jobs = sizesBytes.map((sizeBytes, index) => ({
    request: { body: Buffer.alloc(sizeBytes).toString("base64") },
    options: { priority: index % 10 },
  }));
  return { jobs };
}

const small = (length: number): number[] => Array.from({ length }, () => 1);

/** Three pods of a replicated queue, with the API at the forwarder. Only `run` lets them work. */
async function rig(queue: object = {}) {
  const pods = await ReplicatedPods.start(3, { queue });
  const primary = pods.role("primary");
  const { work } = pods.role("forwarder");
  const signals: (AbortSignal | undefined)[] = [];
  const add: typeof work.add = (...args) => {
    signals.push(args[3]?.signal);
    return work.add(...args);
  };
  const timers = new FakeTime();
  const server = await appServerOf(nodeServiceOf({ ...work, add }), { timers });
  onTestFinished(() => server.close(0));
  const run = (): Promise<void> => pods.cluster.time.elapse(100);
  const queued = async () => {
    const store = primary.node.demands.hosts.get("echo")?.store;
    const page = await store?.list({ state: "ready" }, { limit: 1_000, after: 0 });
    return page?.ok ? page.value.jobs : [];
  };
  return {
    ...{ app: server.app, timers, signals, run, queued },
    post: async (payload: object): Promise<{ id?: string; problem?: { code: string } }[]> =>
      (await server.app.inject({ method: "POST", url, payload })).json().jobs,
    until: async <T>(response: Promise<T>): Promise<T> => {
      let isDone = false;
      void response.finally(() => (isDone = true));
      await eventually(() => run().then(() => isDone));
      return response;
    },
    async cancelOldest(): Promise<void> {
      void queued().then(([first]) => primary.work.cancel(first?.id ?? ""));
      await run();
    },
  };
}

test("a bulk add starts its adds before the first is replicated, and they stay in order", async () => {
  const { post, signals, until, queued } = await rig();
  const response = post(bodyOf(small(600)));
  await eventually(() => signals.length === apiLimits.bulkWindowAdds);
  const entries = await until(response);
  expect(entries.map((it) => it.id)).toEqual((await queued()).map((it) => it.id));
  expect((await queued()).map((it) => it.priority)).toEqual(entries.map((_, index) => index % 10));
});

test("bulk adds share one window, so many at once stay within the forwarder's limit", async () => {
  const { post, signals, until } = await rig({ maxJobs: 20_000 });
  const responses = Promise.all(small(40).map(() => post(bodyOf(small(250)))));
  await eventually(() => signals.length === apiLimits.bulkWindowAdds + 39);
  const entries = (await until(responses)).flat();
  expect(entries.filter((it) => it.id !== undefined)).toHaveLength(10_000);
});

test("the window counts bytes, and an entry that is larger goes alone", async () => {
  const { post, signals, until } = await rig();
  const response = post(bodyOf([300_000, 300_000, 300_000, 900_000, 1]));
  await eventually(() => signals.length === 2);
  expect((await until(response)).map((it) => it.problem)).toEqual(Array(5).fill(undefined));
});

test("each refusal stands at the index of its entry", async () => {
  const { post, until } = await rig({ maxJobs: 2 });
  const jobs = [{}, { size: "x" }, {}, {}].map((it) => ({ request: it }));
  const entries = await until(post({ jobs }));
  const codes = [undefined, "INVALID_PAYLOAD", undefined, "QUEUE_FULL"];
  expect(entries.map((it) => it.problem?.code)).toEqual(codes);
});

test("entries wait for capacity in order, and time out only if the queue stands still", async () => {
  const { post, signals, timers, ...queue } = await rig({ maxJobs: 1, overflow: "wait" });
  const response = post(bodyOf(small(5)));
  await eventually(() => signals.length === 5);
  await queue.run();
  for (const priority of [1, 2, 3]) {
    await timers.elapse(apiLimits.waitMs - 1);
    await queue.cancelOldest();
    expect(await queue.queued()).toMatchObject([{ priority }]);
  }
  await timers.elapse(apiLimits.waitMs);
  const codes = [undefined, undefined, undefined, undefined, "QUEUE_FULL"];
  expect((await response).map((it) => it.problem?.code)).toEqual(codes);
});

test("a disconnect withdraws the waiting entries, and none overtakes an earlier one", async () => {
  const { app, signals, run, queued } = await rig({ maxBytes: 100_000, overflow: "wait" });
  const socketPath = join(temporaryFolder(), "api.sock");
  await app.listen({ path: socketPath });
  const headers = { "content-type": "application/json" };
  const call = request({ socketPath, path: url, method: "POST", headers });
  call.on("error", () => undefined).end(JSON.stringify(bodyOf([60_000, 60_000, ...small(400)])));
  await eventually(() => run().then(() => signals.length === apiLimits.bulkWindowAdds + 1));
  await run();
  call.destroy();
  await eventually(() => signals.at(-1)?.aborted === true);
  await run();
  expect(await queued()).toMatchObject([{ priority: 0 }]);
  expect(signals).toHaveLength(apiLimits.bulkWindowAdds + 1);
});
