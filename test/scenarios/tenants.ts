/** The settings, the pause and the status of one tenant. erasure.ts deletes one. */
import { expect } from "vitest";
import type { Queue } from "./rig/queue.ts";
import { hourMs, refusalOf, reject, Subject } from "./rig/scenario.ts";

export const tenants = new Subject("tenants");

async function namesOf(page: ReturnType<Queue["tenants"]>): Promise<string[]> {
  return (await page).tenants.map(({ name }) => name);
}

tenants.scenario(
  "a job that was leased ahead and given back uses no token",
  { needs: ["clock", "running jobs"] },
  async (queue) => {
    const count = 120;
    await queue.pause();
    await queue.tenant("metered").configure({ rateLimit: { perSecond: 0.001, burst: count } });
    const ids: string[] = [];
    for (let at = 1; at <= count; at++) {
      const task = at % 40 === 20 ? ({ hang: true } as const) : {};
      ids.push(await queue.add(task, { tenant: "metered" }));
    }
    await queue.resume();
    for (const id of ids.filter((_, at) => (at + 1) % 40 === 20)) {
      await queue.seen("started", id);
      await queue.wait(500);
      await queue.finish(id);
    }
    await queue.wait(2_000);
    expect(await queue.counts()).toEqual({ done: count });
  },
);

tenants.scenario("a pause stops one tenant until it is resumed, and adds go on", async (queue) => {
  const acme = queue.tenant("acme");
  const pause = () => acme.pause({ reason: "unpaid invoice" });
  expect([await pause(), await pause()]).toEqual([true, false]);
  const id = await queue.add({ name: "acme" }, { tenant: "acme" });
  await queue.addEnded({ name: "other" }, { tenant: "other" });
  expect(queue.started).toEqual(["other"]);
  expect(await acme.status()).toMatchObject({
    counts: { ready: 1 },
    pause: { reason: "unpaid invoice" },
    heldBackBy: ["tenant.pause"],
  });
  expect([await acme.resume(), await acme.resume()]).toEqual([true, false]);
  expect(await queue.result(id)).toEqual({ result: null });
});

tenants.scenario("a pause with a duration ends by itself", { needs: ["clock"] }, async (queue) => {
  await queue.tenant("acme").pause({ durationMs: 5_000 });
  const id = await queue.add({ name: "acme" }, { tenant: "acme" });
  await queue.wait(4_000);
  expect(queue.started).toEqual([]);
  await queue.wait(1_500);
  await queue.result(id);
  expect(await namesOf(queue.tenants({ managed: true }))).toEqual([]);
});

tenants.scenario(
  "a worker's pause has its error as the reason, and replaces no longer one",
  { needs: ["running jobs"], concurrency: 2 },
  async (queue) => {
    const task = { hang: true, pauseTenantMs: hourMs } as const;
    const ids = [await queue.add(task, { tenant: "a" }), await queue.add(task, { tenant: "b" })];
    for (const id of ids) await queue.seen("started", id);
    await queue.tenant("a").pause({ reason: "short", durationMs: hourMs / 2 });
    await queue.tenant("b").pause({ reason: "endless" });
    for (const id of ids) await queue.finish(id);
    for (const id of ids) await queue.reaches(id, "ready");
    const { tenants: paused } = await queue.tenants({ managed: true });
    expect(paused.map(({ pause }) => pause?.reason)).toEqual(["TOO_FAST: Wait.", "endless"]);
  },
);

tenants.scenario("configure replaces all settings, and leaves the pause", async (queue) => {
  const acme = queue.tenant("acme");
  const settings = { weight: 0.5, maxRunning: 10, rateLimit: { perSecond: 50, burst: 2 } };
  await acme.pause();
  expect([await acme.configure(settings), await acme.configure(settings)]).toEqual([true, false]);
  expect((await acme.status()).settings).toEqual(settings);
  await acme.configure({ weight: 2 });
  expect((await acme.status()).settings).toEqual({ weight: 2 });
  await acme.configure({});
  expect(await acme.status()).toMatchObject({ pause: { reason: "" } });
  await acme.resume();
  expect(await namesOf(queue.tenants({ managed: true }))).toEqual([]);
});

tenants.scenario(
  "a tenant's maxRunning replaces the Demand's, upwards and downwards, also for waiting jobs",
  { concurrency: 8, spec: { maxRunning: { perTenant: 2 } } },
  async (queue) => {
    await queue.tenant("low").configure({ maxRunning: 1 });
    for (const tenant of ["low", "usual", "high"]) {
      for (let job = 0; job < 5; job++) await queue.add({ name: tenant, hang: true }, { tenant });
    }
    await queue.firstStarted(5);
    await queue.tenant("high").configure({ maxRunning: 4 });
    await queue.firstStarted(7);
    await queue.addEnded();
    expect(queue.started.toSorted().join()).toBe("high,high,high,high,low,usual,usual");
    const heldBackBy = async (name: string) => (await queue.tenant(name).status()).heldBackBy;
    expect(await heldBackBy("low")).toEqual(["tenant.maxRunning"]);
    expect(await heldBackBy("usual")).toEqual(["maxRunning.perTenant"]);
  },
);

tenants.scenario(
  "a tenant's rate is not refilled by a repeat, and a higher one acts at once",
  { needs: ["scheduling"] },
  async (queue) => {
    const acme = queue.tenant("acme");
    const slow = { rateLimit: { perSecond: 0.001, burst: 2 } };
    await acme.configure(slow);
    for (let job = 0; job < 4; job++) await queue.add({ name: "acme" }, { tenant: "acme" });
    await queue.firstStarted(2);
    await acme.configure(slow);
    await acme.configure({ ...slow, weight: 2 });
    await acme.configure({ rateLimit: { perSecond: 0.002, burst: 9 } });
    await queue.addEnded();
    expect(queue.started).toHaveLength(2);
    await acme.configure({ rateLimit: { perSecond: 100 } });
    await queue.firstStarted(4);
  },
);

tenants.scenario("status counts the jobs of one tenant, or of none", async (queue) => {
  for (const tenant of ["acme", undefined, "other"]) await queue.addEnded({ reject }, { tenant });
  await queue.addEnded({}, { tenant: "acme" });
  await queue.pause();
  for (const tenant of ["acme", undefined, "other"]) {
    for (const delayMs of [0, 0, hourMs]) await queue.add({}, { tenant, delayMs });
  }
  await queue.wait(100);
  for (const name of ["acme", ""]) {
    const { counts, heldBackBy, oldestReadyMs } = await queue.tenant(name).status();
    expect(counts).toEqual({ ready: 2, running: 0, delayed: 1, dead: 1 });
    expect(heldBackBy).toEqual(["demand.pause"]);
    expect(oldestReadyMs).toBeGreaterThan(0);
  }
  expect(await queue.tenant("unknown").status()).toMatchObject({
    counts: { ready: 0, running: 0, delayed: 0, dead: 0 },
    oldestReadyMs: 0,
  });
});

tenants.scenario(
  "tenants names those with most ready and most running jobs",
  { needs: ["running jobs"] },
  async (queue) => {
    await queue.seen("started", await queue.add({ hang: true }, { tenant: "runs" }));
    for (const tenant of ["few", "flood", "flood", "some", "flood", "some"]) {
      await queue.add({}, { tenant });
    }
    await queue.until(async () => (await namesOf(queue.tenants())).length === 4);
    expect(await namesOf(queue.tenants())).toEqual(["flood", "some", "few", "runs"]);
    await queue.until(
      async () => (await namesOf(queue.tenants({ limit: 2 }))).join() === "flood,runs",
    );
  },
);

tenants.scenario("the managed tenants come in pages, whatever their names", async (queue) => {
  const names = ["", "..", "a/b?c=%", "ü"];
  for (const name of names.toReversed()) await queue.tenant(name).configure({ weight: 2 });
  const found: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await queue.tenants({ managed: true, limit: 1, cursor });
    found.push(...page.tenants.map(({ name }) => name));
    cursor = page.next;
  } while (cursor !== undefined);
  expect(found).toEqual(names);
});

tenants.scenario("bad values are refused, and change nothing", async (queue) => {
  const acme = queue.tenant("acme");
  await acme.configure({ weight: 2 });
  const calls = [
    () => acme.configure({ weight: 0 }),
    () => acme.configure({ weight: 101 }),
    () => acme.configure({ weight: 3, maxRunning: 0 }),
    () => acme.configure({ rateLimit: { perSecond: 0 } }),
    () => acme.configure({ rateLimit: { perSecond: 1, burst: 0 } }),
    () => acme.pause({ reason: "x".repeat(257) }),
    () => acme.pause({ reason: "two\nlines" }),
    () => acme.pause({ durationMs: 367 * 24 * hourMs }),
    () => queue.tenant("x".repeat(257)).pause(),
    () => queue.tenant("\0").status(),
    () => queue.tenants({ limit: 101 }),
    () => queue.tenants({ managed: true, cursor: "acme" }),
  ];
  for (const call of calls) expect(await refusalOf(call()), String(call)).toBe("INVALID_ARGUMENT");
  const { tenants: managed } = await queue.tenants({ managed: true });
  expect(managed).toMatchObject([{ name: "acme", settings: { weight: 2 }, heldBackBy: [] }]);
});

tenants.scenario("settings and pauses outlast a restart", { needs: ["restart"] }, async (queue) => {
  await queue.tenant("a").configure({ weight: 4, rateLimit: { perSecond: 5, burst: 3 } });
  await queue.tenant("b").pause({ reason: "unpaid invoice" });
  await queue.tenant("c").pause({ durationMs: hourMs / 2 });
  await queue.add({ name: "b" }, { tenant: "b" });
  await queue.restart(hourMs);
  await queue.addEnded({ name: "c" }, { tenant: "c" });
  expect(queue.started).toEqual(["c"]);
  expect((await queue.tenants({ managed: true })).tenants).toMatchObject([
    { name: "a", settings: { weight: 4, rateLimit: { perSecond: 5, burst: 3 } } },
    { name: "b", pause: { reason: "unpaid invoice" } },
  ]);
});
