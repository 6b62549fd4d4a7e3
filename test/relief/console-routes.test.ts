/** Tests the console's routes, `spillway jobs` and `spillway explain` against real sidecars. */
import { existsSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { isPortFree } from "../../cli/up/supervise/port-plan.ts";
import type { JobFilter, ListedJob } from "../../cli/console/api.ts";
import type { ConsoleClient } from "../integration/console/console-client.ts";
import { type ConsoleFolder, startConsoleFolder } from "../integration/console/console-folder.ts";
import { eventually } from "../support/eventually.ts";
import type { Json } from "../support/manifests.ts";
import { reservePort } from "../support/ports.ts";
import { RespClient } from "../support/resp-client.ts";
import { runCli } from "../support/running-folder.ts";

const demand = "thumbnails";
const error = { code: "NO_IMAGE", message: "first\nsecond \u001b[2J" };
const fields = [{ name: "user", path: "$.user", type: "Tag" }];
const redisPort = await reservePort();

let up: ConsoleFolder;
let client: ConsoleClient;
/** Rejected by the worker: 1,010 at `web-0`, and then 20 at `web-1`. */
let dead: string[];

beforeAll(async () => {
  up = await startConsoleFolder({
    tier: {
      relief: {},
      redis: { port: redisPort, tags: ["$.user"] },
      indexes: [{ name: "users", prefixes: ["sess:"], fields }],
    },
  });
  client = up.client;
  dead = [...(await add("web-0", 1_000)), ...(await add("web-0", 10)), ...(await add("web-1", 20))];
  await settle(dead.length, { reject: { error } });
});
afterAll(() => up.remove());

async function add(pod: string, length: number, options = {}): Promise<string[]> {
  const jobs = Array.from({ length }, () => ({ request: { width: 7 }, options }));
  const added = await up.call(pod, `/v1/demands/${demand}/jobs/bulk`, { jobs });
  return added.jobs.map(({ id }: Json) => id);
}

/** Works as `worker-0`, until `count` jobs are settled. */
async function settle(count: number, outcome: Json): Promise<void> {
  let left = count;
  await eventually(async () => {
    const pull = { max: Math.min(100, left), wait: "1s" };
    const { jobs } = await up.call("worker-0", "/v1/capabilities/thumbnailer/pull", pull);
    const entries = jobs.map(({ lease }: Json) => ({ lease, ...outcome }));
    if (entries.length > 0) await up.call("worker-0", "/v1/leases/settle", { settle: entries });
    left -= entries.length;
    return left === 0;
  });
}

async function listAll(filter: JobFilter, from?: string): Promise<ListedJob[]> {
  const { jobs, next } = await client.read("jobs", { ...filter, ...(from && { cursor: from }) });
  expect(jobs.length).toBeLessThanOrEqual(100);
  return [...jobs, ...(next === undefined ? [] : await listAll(filter, next))];
}

const idsOf = (jobs: readonly ListedJob[]) => jobs.map(({ id }) => id).sort();

test("the overview, Demand and workers routes cover the jobs of all producers", async () => {
  const row = { name: demand, dead: 1_030, waiting: 0, workers: 1 };
  await eventually(async () => {
    expect(await client.read("overview", {})).toMatchObject({ demands: [row], silent: [] });
    return true;
  });
  const worker = { name: "worker-0", capability: "thumbnailer", demand, failed: 1_030 };
  const detail = await client.read("demand", { name: demand });
  expect(detail).toMatchObject({
    demand: row,
    request: "images.v1.ThumbnailRequest",
    failures: [{ code: error.code, count: 1_030 }],
    workers: [worker],
  });
  expect(detail.problems.map(({ code }) => code)).toContain("JOBS_DEAD");
  expect(detail.history?.some(({ runP50Ms }) => runP50Ms !== null)).toBe(true);
  expect(detail.demand.failedPerSecond).toBeGreaterThan(0);
  expect((await client.read("workers", {})).workers).toMatchObject([
    { ...worker, attempts: 1_030, running: 0, isGone: false, slots: expect.any(Number) },
  ]);
  await expect(client.read("demand", { name: "other" })).rejects.toThrow(/^404 /);
});

test("a paginated list has each job once, newest first", async () => {
  const jobs = await listAll({ state: "dead", worker: "worker-0", search: error.code });
  expect(idsOf(jobs)).toEqual(dead.toSorted());
  expect(jobs[0]).toMatchObject({ id: dead.at(-1), worker: "worker-0", ...error });
  expect(jobs.at(-1)?.id).toBe(dead[0]);
  expect(await listAll({ worker: "web-0" })).toEqual([]);
});

test("a job has its attempts and payloads, and search recognizes ids", async () => {
  const id = dead.at(-1) ?? "";
  expect(await client.read("job", { id })).toMatchObject({
    state: "dead",
    job: { attempts: [{ worker: "worker-0", end: "failed", ...error }] },
  });
  expect(await client.read("payloads", { id })).toEqual({ request: '{\n  "width": 7\n}' });
  const found = [id, error.code, "order-17"].map((text) => client.read("search", { text }));
  expect((await Promise.all(found)).map(({ isJobId }) => isJobId)).toEqual([true, false, false]);
});

test("spillway jobs and explain print the same data, with untrusted text escaped", () => {
  const all = runCli(["jobs", up.folder, "--code", error.code, "--limit", "2000", "--json"]);
  expect(JSON.parse(all.stdout)).toMatchObject({ hasMore: false, problems: [] });
  expect(idsOf(JSON.parse(all.stdout).jobs)).toEqual(dead.toSorted());
  const escaped = "NO_IMAGE: first\\nsecond \\u001b[2J";
  const { code, stdout } = runCli(["jobs", up.folder, demand, "--limit", "1"]);
  const [title, , row = "", end] = stdout.split("\n");
  expect([code, title, end]).toEqual([0, expect.stringContaining("the newest 1 job"), ""]);
  const [id = "", ...cells] = row.trim().split(/ {2,}/);
  expect(cells).toEqual([
    demand,
    "dead",
    expect.any(String),
    "1",
    "worker-0",
    "-",
    '{"width":7}',
    escaped,
  ]);
  const explained = runCli(["explain", up.folder, id]).stdout;
  expect(explained).toMatch(/is dead\n.*\nattempts\n.*worker-0 {2}failed after/);
  expect(explained).toContain(escaped);
  expect(explained).toContain('{"width":7}');
});

test("an action reports how many jobs it changed, and why it skipped the others", async () => {
  const [delayed = ""] = await add("web-1", 1, { delay: "1h" });
  const ids = [...dead.splice(0, 1), ...dead.splice(-1), delayed];
  expect(await client.change("change-jobs", { action: "discard", ids })).toEqual({
    changed: 2,
    problems: [expect.stringMatching(/^1 of the jobs: .*dead/)],
  });
  expect(await client.change("change-jobs", { action: "cancel", ids })).toMatchObject({
    changed: 1,
    problems: [expect.stringMatching(/^2 of the jobs: /)],
  });
  await expect(client.read("job", { id: ids[0] ?? "" })).rejects.toThrow(/^404 /);
});

test("a change by filter touches no more than the confirmed count", async () => {
  const filter = { demand, code: error.code };
  expect((await client.read("counts", filter)).counts.dead).toBe(dead.length);
  const limit = dead.length - 3;
  const result = await client.change("change-matching", { ...filter, action: "redrive", limit });
  expect(result).toEqual({ changed: limit, problems: [] });
  expect(await listAll({ state: "dead" })).toHaveLength(3);
});

test("sessions are listed and revoked by tag or query, without exposing ids or values", async () => {
  const redis = await RespClient.open(redisPort);
  for (const id of ["secret1", "secret2", "secret3"]) {
    await redis.send("SET", `sess:${id}`, '{"user":"ann","cart":"secret"}');
  }
  redis.close();
  const tier = "carts";
  expect((await client.read("tiers", {})).tiers).toMatchObject([
    { name: tier, isShared: true, fronts: 2, indexes: ["users"] },
  ]);
  const stored = { sessions: 3, desiredReliefs: 1, reliefs: [{ state: "ready", replicas: 3 }] };
  await eventually(async () =>
    expect((await client.read("tiers", {})).tiers).toMatchObject([stored]),
  );
  const byTag = { tier, tag: "ann" };
  const byQuery = { tier, index: "users", query: "@user:{ann}" };
  const lists = [await client.read("sessions", byTag), await client.read("sessions", byQuery)];
  expect(lists.map(({ total }) => total)).toEqual([3, 3]);
  expect(JSON.stringify(lists)).not.toMatch(/secret|"ann"/);
  const [first, second] = lists[0]?.sessions.map(({ handle }) => handle) ?? [];
  const one = { changed: 1, problems: [] };
  expect(await client.change("end-sessions", { ...byTag, handle: first })).toEqual(one);
  expect(await client.change("end-sessions", { ...byQuery, handle: second })).toEqual(one);
  expect(await client.change("end-sessions", byTag)).toEqual(one);
  expect((await client.read("sessions", byQuery)).total).toBe(0);
});

test("nobody can take the Redis port while its sidecar restarts", async () => {
  const pid = up.sidecar("web-0").pid ?? NaN;
  process.kill(pid, "SIGKILL");
  await eventually(() => !existsSync(`/proc/${pid}`));
  expect(await isPortFree(redisPort)).toBe(false);
  const redis = await RespClient.open(redisPort);
  expect(await redis.send("PING")).toBe("+PONG\r\n");
  redis.close();
});

test("pagination neither skips nor repeats jobs when a queue gets another primary", async () => {
  await up.remove();
  up = await startConsoleFolder();
  client = up.client;
  const ids = await add("web-0", 150);
  const replication = async () => (await client.read("demand", { name: demand })).replication;
  // The worker holds a role only until both producers run, so the test waits for them.
  const { primary = "", backup } = await eventually(async () => {
    const found = await replication();
    const isSettled = [found?.primary, found?.backup].every((pod) => pod?.startsWith("web-"));
    return found?.state === "redundant" && isSettled ? found : undefined;
  });
  const first = await client.read("jobs", { demand });
  process.kill(up.sidecar(primary).pid ?? NaN, "SIGKILL");
  const state = expect.not.stringMatching("noPrimary");
  await eventually(async () =>
    expect(await replication()).toMatchObject({ primary: backup, state }),
  );
  const listed = [...first.jobs, ...(await listAll({ demand }, first.next))];
  expect(idsOf(listed)).toEqual(ids.toSorted());
});
