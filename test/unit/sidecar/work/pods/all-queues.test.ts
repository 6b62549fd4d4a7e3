/** Several nodes with their own queues of one Demand. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { describe, expect, test, vi } from "vitest";
import {
  ChangeTenantSchema,
  ReadTenantsSchema,
} from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { silentLogger } from "../../../../../runtime/index.ts";
import type { Result } from "../../../../../sidecar/refusals/refusal.ts";
import { cursorAfter } from "../../../../../sidecar/work/service/job-pages.ts";
import type { AddOptions, Bulk } from "../../../../../sidecar/work/service/work-service.ts";
import {
  type ClusterNode,
  type ClusterNodeSpec,
  NodeCluster,
  port,
} from "../../../../support/node-cluster.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const demand = "echo";
const limit = { maxRunning: { demand: 1 } };
const schedule = { schedules: [{ name: "tick", cron: "* * * * *" }] };
const rumorTtlMs = 25_000;

/** Nodes that hear of each other only when the test says so. */
class Nodes {
  readonly cluster = new NodeCluster();

  static async of(more: object = {}): Promise<readonly [Nodes, ClusterNode, ClusterNode]> {
    const nodes = new Nodes();
    // The names are in the opposite order of the ages.
    const [older, younger] = [await nodes.start("web-2", more), await nodes.start("web-1", more)];
    await nodes.gossip(older, younger);
    return [nodes, older, younger];
  }

  async start(name: string, more: object = {}, spec: ClusterNodeSpec = {}): Promise<ClusterNode> {
    const node = await this.cluster.start(name, { demands: [{ name: demand, more }], ...spec });
    await this.cluster.time.elapse(50);
    return node;
  }

  async gossip(...all: ClusterNode[]): Promise<void> {
    for (const { nodeId, incarnation, announced } of all) {
      const endpoints = [{ host: nodeId, port }];
      const sighting = { nodeId, incarnation, endpoints, demands: announced(), ttlMs: rumorTtlMs };
      for (const { node } of all) node.notify({ type: "sighted", source: "gossip", sighting });
    }
    await this.cluster.time.elapse(500);
  }

  async leave(gone: ClusterNode, ...others: ClusterNode[]): Promise<void> {
    const { nodeId, incarnation } = gone;
    await gone.kill();
    for (const it of others)
      it.node.notify({ type: "left", source: "gossip", nodeId, incarnation });
    await this.cluster.time.elapse(5_000);
  }

  result<T>(call: Promise<T>): Promise<T> {
    return this.cluster.after(call, 20_000);
  }

  async value<T>(call: Promise<Result<T>>): Promise<T> {
    const result = await this.result(call);
    return result.ok ? result.value : expect.unreachable(result.refusal.detail);
  }

  add({ work }: ClusterNode, options: AddOptions = {}) {
    return this.result(work.add(demand, new Uint8Array(), options));
  }

  /** @returns the number of jobs in all slices. */
  async bulk({ work }: ClusterNode, bulk: Bulk): Promise<number> {
    let sum = 0;
    let cursor: string | undefined;
    do {
      const slice = await this.value(work.bulk(demand, { ...bulk, cursor }));
      sum += (slice.counts?.ready ?? 0) + (slice.counts?.cancelled ?? 0);
      cursor = slice.next;
    } while (cursor !== undefined);
    return sum;
  }

  change({ work }: ClusterNode, name: string, kind: TenantChange) {
    const value = create(ChangeTenantSchema, { name, kind });
    return this.result(work.call({ demand, case: "changeTenant", value }));
  }

  tenants({ work }: ClusterNode, query: MessageInitShape<typeof ReadTenantsSchema>) {
    const value = create(ReadTenantsSchema, query);
    return this.value(work.call({ demand, case: "readTenants", value }));
  }
}

type TenantChange = NonNullable<MessageInitShape<typeof ChangeTenantSchema>["kind"]>;

function queueOf({ node }: ClusterNode) {
  return (node.demands.hosts.get(demand) ?? expect.unreachable()).queue;
}

function reportOf({ work }: ClusterNode) {
  const report = work.demand(demand);
  return report.ok ? report.value : expect.unreachable();
}

function tenantAt(node: ClusterNode, name: string) {
  return queueOf(node).tenants(create(ReadTenantsSchema, { name }), 0).tenants[0];
}

function refusedFor(nodeId: string, code = "INVALID_ARGUMENT") {
  const detail = expect.stringMatching(new RegExp(`node ${nodeId} .*\`store: Postgres\``));
  return { ok: false, refusal: { code, detail } };
}

describe("adds", () => {
  test.each<AddOptions>([
    { idempotencyKey: "order-7" },
    { idempotencyKey: "of-sqs", keyLifetime: "window" },
    { uniqueKey: "index" },
    { orderingKey: "account" },
    { uniqueKey: "nightly", cron: "@daily" },
  ])("%j is refused at each node, which names the other", async (options) => {
    const [nodes, older, younger] = await Nodes.of();
    expect(await nodes.add(older, options)).toMatchObject(refusedFor(younger.nodeId));
    expect(await nodes.add(younger, options)).toMatchObject(refusedFor(older.nodeId));
  });

  test.each<AddOptions>([
    {},
    { tenant: "ann", priority: 9, delayMs: 5, kind: "mail" },
    { idempotencyKey: "task.1", keyLifetime: "outcome" },
  ])("%j is accepted at each node", async (options) => {
    const [nodes, ...both] = await Nodes.of();
    for (const node of both) expect(await nodes.add(node, options)).toMatchObject({ ok: true });
  });

  test("keys work again once the other node has left", async () => {
    const [nodes, older, younger] = await Nodes.of();
    await nodes.leave(older, younger);
    expect(await nodes.add(younger, { idempotencyKey: "a" })).toMatchObject({ ok: true });
  });
});

describe("calls", () => {
  test("a pause and a resume reach every queue", async () => {
    const [nodes, older, younger] = await Nodes.of();
    expect(await nodes.value(younger.work.setPaused(demand, true))).toBe(true);
    expect([older, younger].map((it) => reportOf(it).paused)).toEqual([true, true]);
    expect(await nodes.value(older.work.setPaused(demand, true))).toBe(false);
    await nodes.value(older.work.setPaused(demand, false));
    expect([older, younger].map((it) => reportOf(it).paused)).toEqual([false, false]);
  });

  test("a tenant's weight, pause and resume reach every queue, but a limit is refused", async () => {
    const [nodes, older, younger] = await Nodes.of();
    await nodes.change(older, "ann", { case: "configure", value: { weight: 4 } });
    await nodes.change(younger, "ann", { case: "pause", value: { reason: "unpaid" } });
    for (const value of [{ maxRunning: 1 }, { rateLimit: { perSecond: 1 } }]) {
      const limited = await nodes.change(older, "ann", { case: "configure", value });
      expect(limited).toMatchObject(refusedFor(younger.nodeId));
    }
    const expected = { settings: { weight: 4 }, pause: { reason: "unpaid" } };
    for (const node of [older, younger]) expect(tenantAt(node, "ann")).toMatchObject(expected);
    await nodes.change(older, "ann", { case: "resume", value: true });
    for (const node of [older, younger]) expect(tenantAt(node, "ann")?.pause).toBeUndefined();
  });

  test.each(["erase", "cancel", "count"] as const)("%s covers every queue", async (action) => {
    const [nodes, ...both] = await Nodes.of();
    for (const node of both) for (const tenant of ["ann", "bob"]) await nodes.add(node, { tenant });
    expect(await nodes.bulk(both[1], { action, filter: { tenant: "ann" } })).toBe(2);
    const left = action === "count" ? 2 : 1;
    expect(both.map((it) => reportOf(it).counts.ready)).toEqual([left, left]);
  });

  test("a list has each job once, whichever node gets its cursor", async () => {
    const [nodes, ...both] = await Nodes.of();
    const added: string[] = [];
    for (const node of both) {
      for (let i = 0; i < 3; i++) added.push(await nodes.cluster.add(node, demand));
    }
    const pages: string[][] = [];
    let cursor: string | undefined;
    do {
      const { work } = both[pages.length % 2] ?? expect.unreachable();
      const { jobs, more } = await nodes.value(work.jobs(demand, { filter: {}, limit: 2, cursor }));
      pages.push(jobs.map(({ id }) => id));
      cursor = more ? jobs.map(cursorAfter).at(-1) : undefined;
    } while (cursor !== undefined);
    expect(pages).toEqual([added.slice(0, 2), added.slice(2, 4), added.slice(4)]);
  });

  test("tenants are read with the jobs of every queue", async () => {
    const [nodes, older, younger] = await Nodes.of();
    for (const tenant of ["ann", "bob"]) await nodes.add(older, { tenant });
    for (const tenant of ["bob", "cy"]) await nodes.add(younger, { tenant });
    const ready = async (query: object) =>
      (await nodes.tenants(younger, query)).tenants.map((it) => `${it.name} ${it.counts?.ready}`);
    expect(await ready({})).toEqual(["bob 2", "ann 1", "cy 1"]);
    expect(await ready({ name: "bob" })).toEqual(["bob 2"]);
    for (const name of ["cy", "bob"]) await nodes.change(older, name, { case: "pause", value: {} });
    const { next: cursor } = await nodes.tenants(older, { managed: true, limit: 1 });
    expect(await ready({ managed: true, cursor })).toEqual(["cy 1"]);
  });

  test("a job id works at every node", async () => {
    const [nodes, older, younger] = await Nodes.of();
    const id = await nodes.cluster.add(older, demand);
    const outcome = younger.work.waitForJob(id, 15_000);
    expect(await nodes.value(younger.work.job(id))).toMatchObject({ id, state: "ready" });
    await nodes.value(younger.work.cancel(id));
    expect(await nodes.value(outcome)).toMatchObject({ state: "cancelled" });
  });

  test("a call fails while a known node is silent, and works when that is forgotten", async () => {
    const [nodes, older, younger] = await Nodes.of();
    await younger.kill();
    const away = refusedFor(younger.nodeId, "QUEUE_AWAY");
    const calls = [
      older.work.setPaused(demand, true),
      older.work.jobs(demand, { filter: {}, limit: 10 }),
    ];
    expect(await nodes.result(Promise.all(calls))).toMatchObject([away, away]);
    const erase = { action: "erase", filter: { tenant: "ann" } } as const;
    await expect(nodes.bulk(older, erase)).rejects.toThrow("web-1 has its own queue");
    await nodes.cluster.time.elapse(rumorTtlMs);
    expect(await nodes.bulk(older, erase)).toBe(0);
  });

  test("a node that starts later refuses a tenant that was erased before", async () => {
    const nodes = new Nodes();
    const older = await nodes.start("web-0");
    await nodes.value(older.work.bulk(demand, { action: "erase", filter: { tenant: "ann" } }));
    const younger = await nodes.start("web-1");
    await nodes.gossip(older, younger);
    await nodes.leave(older, younger);
    const refusal = { code: "TENANT_ERASED" };
    expect(await nodes.add(younger, { tenant: "ann" })).toMatchObject({ refusal });
    expect(await nodes.add(younger, { tenant: "bob" })).toMatchObject({ ok: true });
  });

  test("a node that starts later gets the pauses and the settings", async () => {
    const nodes = new Nodes();
    const older = await nodes.start("web-0");
    await nodes.value(older.work.setPaused(demand, true));
    await nodes.change(older, "ann", { case: "configure", value: { weight: 4 } });
    await nodes.change(older, "bob", { case: "pause", value: { reason: "x", durationMs: 9_000 } });
    const younger = await nodes.start("web-1");
    await nodes.gossip(older, younger);
    expect(reportOf(younger).paused).toBe(true);
    expect(tenantAt(younger, "ann")).toMatchObject({ settings: { weight: 4 } });
    const paused = async () => (await nodes.tenants(younger, { name: "bob" })).tenants[0]?.pause;
    await nodes.leave(older, younger);
    expect(await paused()).toMatchObject({ reason: "x" });
    await nodes.cluster.time.elapse(4_000);
    expect(await paused()).toBeUndefined();
  });
});

describe("the state of older queues", () => {
  const erase = { action: "erase", filter: { tenant: "ann" } } as const;
  const erased = { refusal: { code: "TENANT_ERASED" } };

  test("reaches a node that starts after the oldest has crashed", async () => {
    const [nodes, crashed, second] = await Nodes.of();
    await nodes.bulk(crashed, erase);
    await nodes.value(crashed.work.setPaused(demand, true));
    await crashed.kill();
    const late = await nodes.start("web-3");
    await nodes.gossip(crashed, second, late);
    expect(reportOf(late).paused).toBe(true);
    expect(await nodes.add(late, { tenant: "ann" })).toMatchObject(erased);
  });

  test("is sent again after a failure, and the tombstones do not pile up", async () => {
    const nodes = new Nodes();
    const older = await nodes.start("web-0");
    await nodes.bulk(older, erase);
    await nodes.value(older.work.setPaused(demand, true));
    const late = await nodes.start("web-1");
    const { demands } = late.node;
    const execute = demands.execute.bind(demands);
    const failing = vi.spyOn(demands, "execute").mockImplementation(async (host, call) => {
      if (call.case !== "setPaused") return execute(host, call);
      return { ok: false, refusal: { code: "INTERNAL", detail: "It has failed." } };
    });
    await nodes.gossip(older, late);
    expect(reportOf(late).paused).toBe(false);
    failing.mockRestore();
    await nodes.cluster.time.elapse(6_000);
    expect(reportOf(late).paused).toBe(true);
    expect(queueOf(late).tombstones(0)).toHaveLength(1);
  });

  test("is not sent by a successor to a queue that has it", async () => {
    const [nodes, first, second] = await Nodes.of();
    const [third, fourth] = [await nodes.start("web-3"), await nodes.start("web-4")];
    await nodes.gossip(first, second, third, fourth);
    await third.node.demands.hosts.get(demand)?.administer({ case: "setPaused", value: true });
    await nodes.leave(first, second, third, fourth);
    expect([third, fourth].map((it) => reportOf(it).paused)).toEqual([true, false]);
  });

  test("decides a new node's adds of tenants even if it is late, in their order", async () => {
    const nodes = new Nodes();
    const older = await nodes.start("web-0");
    await nodes.bulk(older, erase);
    const late = await nodes.start("web-1", {}, { discoveryMs: 1_000 });
    const add = (options: AddOptions) => late.work.add(demand, new Uint8Array(), options);
    const refused = add({ tenant: "ann" });
    const adds = Promise.all([add({ tenant: "bob" }), add({})]);
    // The older node does not hear of the new one yet.
    const { nodeId, incarnation, announced } = older;
    const endpoints = [{ host: nodeId, port }];
    const sighting = { nodeId, incarnation, endpoints, demands: announced(), ttlMs: rumorTtlMs };
    late.node.notify({ type: "sighted", source: "gossip", sighting });
    await nodes.cluster.time.elapse(2_000);
    await nodes.gossip(older, late);
    expect(await nodes.result(refused)).toMatchObject(erased);
    const ids = (await nodes.result(adds)).map((it) => it.ok && it.value.id);
    const { jobs } = await nodes.value(late.work.jobs(demand, { filter: {}, limit: 3 }));
    expect(jobs.map(({ id }) => id)).toEqual(ids);
  });

  test("is not awaited from a node of an earlier version", async () => {
    const nodes = new Nodes();
    const older = await nodes.start("web-0");
    const late = await nodes.start("web-1", {}, { discoveryMs: 1_000 });
    const demands = older.announced().map((it) => ({ ...it, queueId: 0 }));
    const { nodeId, incarnation } = older;
    const sighting = { nodeId, incarnation, endpoints: [], demands, ttlMs: rumorTtlMs };
    late.node.notify({ type: "sighted", source: "gossip", sighting });
    expect(await nodes.add(late, { tenant: "ann" })).toMatchObject({ ok: true });
  });

  test.each([{ maxRunning: 1 }, { rateLimit: { perSecond: 1 } }])(
    "with a tenant's %j leaves its adds to the oldest queue",
    async (value) => {
      const nodes = new Nodes();
      const older = await nodes.start("web-0");
      await nodes.change(older, "ann", { case: "configure", value });
      const late = await nodes.start("web-1", {}, { discoveryMs: 1_000 });
      await nodes.gossip(older, late);
      expect(await nodes.add(late, { tenant: "ann" })).toMatchObject(refusedFor(older.nodeId));
      expect(await nodes.add(late, { tenant: "bob" })).toMatchObject({ ok: true });
      expect(await nodes.add(older, { tenant: "ann" })).toMatchObject({ ok: true });
      await nodes.leave(older, late);
      expect(await nodes.add(late, { tenant: "ann" })).toMatchObject({ ok: true });
    },
  );
});

describe("a manifest with limits or schedules", () => {
  test.each([limit, { rateLimit: { perTenant: { perSecond: 1, burst: 1 } } }, schedule])(
    "%j is served only by the older node, with keys, until that has left",
    async (more) => {
      const [nodes, older, younger] = await Nodes.of(more);
      expect(await nodes.add(younger)).toMatchObject(refusedFor(older.nodeId));
      expect(await nodes.add(older, { idempotencyKey: "a" })).toMatchObject({ ok: true });
      await nodes.leave(older, younger);
      expect(await nodes.add(younger, { idempotencyKey: "b" })).toMatchObject({ ok: true });
    },
  );

  test("the younger node says why in its log and its report", async () => {
    const nodes = new Nodes();
    const error = vi.fn();
    const older = await nodes.start("web-0", limit);
    const younger = await nodes.start("web-1", limit, { logger: { ...silentLogger, error } });
    await nodes.gossip(older, younger);
    await nodes.gossip(older, younger);
    const reason = expect.stringContaining("the node web-0 has an older queue");
    expect(error.mock.calls).toEqual([[{ demand, reason }, "a Demand is not served"]]);
    expect([older, younger].map((it) => reportOf(it).notServed)).toEqual([undefined, reason]);
  });

  test("a younger node yields also if only the older one has the limit", async () => {
    const nodes = new Nodes();
    const [older, younger] = [await nodes.start("web-0", limit), await nodes.start("web-1")];
    await nodes.gossip(older, younger);
    expect(await nodes.add(younger)).toMatchObject(refusedFor(older.nodeId));
  });

  test("an older process that opens the Demand later displaces nobody", async () => {
    const nodes = new Nodes();
    const late = await nodes.start("web-0", limit, { demands: [] });
    const serving = await nodes.start("web-1", limit);
    late.configure({ demands: [{ name: demand, more: limit }] });
    await nodes.cluster.time.elapse(50);
    await nodes.gossip(late, serving);
    expect(await nodes.add(late)).toMatchObject(refusedFor(serving.nodeId));
    expect(await nodes.add(serving, { idempotencyKey: "a" })).toMatchObject({ ok: true });
  });

  test("a schedule runs at one node, and then at its successor", async () => {
    const [nodes, older, younger] = await Nodes.of(schedule);
    for (let round = 0; round < 4; round++) {
      await nodes.cluster.time.elapse(20_000);
      await nodes.gossip(older, younger);
    }
    expect([older, younger].map((it) => reportOf(it).counts.ready)).toEqual([1, 0]);
    await nodes.leave(older, younger);
    await nodes.cluster.time.elapse(60_000);
    expect(reportOf(younger).counts.ready).toBe(1);
  });
});

describe("a node that has just started", () => {
  const spec = { discoveryMs: 1_000 };
  const request = new Uint8Array();

  test("takes a plain add at once, but decides a key and a pause after discovery", async () => {
    const nodes = new Nodes();
    const [older, younger] = [await nodes.start("web-0"), await nodes.start("web-1", {}, spec)];
    await nodes.cluster.after(younger.work.add(demand, request, {}), 1);
    const keyed = younger.work.add(demand, request, { idempotencyKey: "a" });
    const paused = younger.work.setPaused(demand, true);
    await nodes.gossip(older, younger);
    expect(await nodes.result(keyed)).toMatchObject(refusedFor(older.nodeId));
    await nodes.value(paused);
    expect(reportOf(older).paused).toBe(true);
  });

  test("keeps the order of its adds if it is alone", async () => {
    const nodes = new Nodes();
    const { work } = await nodes.start("web-0", {}, spec);
    const adds = [{ uniqueKey: "a" }, {}].map((it) => nodes.value(work.add(demand, request, it)));
    const ids = (await Promise.all(adds)).map(({ id }) => id);
    const { jobs } = await nodes.value(work.jobs(demand, { filter: {}, limit: 2 }));
    expect(jobs.map(({ id }) => id)).toEqual(ids);
  });

  test("takes no job of a Demand with limits that an older node serves", async () => {
    const nodes = new Nodes();
    const older = await nodes.start("web-0", limit, spec);
    const younger = await nodes.start("web-1", limit, spec);
    const adds = [older, younger].map(({ work }) => work.add(demand, request, {}));
    await nodes.gossip(older, younger);
    const expected = [{ ok: true }, refusedFor(older.nodeId)];
    expect(await nodes.result(Promise.all(adds))).toMatchObject(expected);
  });
});

describe("an erasure while a node is away", () => {
  const erase = { action: "erase", filter: { tenant: "ann" } } as const;

  async function leaveWithJobs(name: string, spec: ClusterNodeSpec) {
    const nodes = new Nodes();
    const [other, stopped] = [await nodes.start("web-0"), await nodes.start(name, {}, spec)];
    await nodes.gossip(other, stopped);
    for (const node of [other, stopped]) await nodes.add(node, { tenant: "ann" });
    stopped.node.close("a stop");
    await nodes.leave(stopped, other);
    return { nodes, other };
  }

  test("erases the oldest queue, and fails until the saved one is back", async () => {
    const spec = { queueFolder: temporaryFolder() };
    const { nodes, other } = await leaveWithJobs("web-1", spec);
    const third = await nodes.start("web-2");
    await nodes.gossip(other, third);
    await expect(nodes.bulk(other, erase)).rejects.toThrow("The node web-1 is away");
    expect([queueOf(other).jobCount, tenantAt(other, "ann")?.pause]).toEqual([0, undefined]);
    await nodes.leave(third, other);
    await expect(nodes.bulk(other, erase)).rejects.toThrow("The node web-1 is away");
    expect(await nodes.bulk(other, { ...erase, action: "count" })).toBe(0);
    const restored = await nodes.start("web-1", {}, spec);
    await nodes.gossip(other, restored);
    await nodes.bulk(other, erase);
    expect(queueOf(restored).jobCount).toBe(0);
  });

  test("fails also at a node that has started since", async () => {
    const { nodes, other } = await leaveWithJobs("web-1", { queueFolder: temporaryFolder() });
    const late = await nodes.start("web-2");
    await nodes.gossip(other, late);
    await expect(nodes.bulk(late, erase)).rejects.toThrow("The node web-1 is away");
  });

  test("succeeds if that node's queue has ended with it", async () => {
    const { nodes, other } = await leaveWithJobs("web-1", {});
    expect(await nodes.bulk(other, erase)).toBe(1);
  });

  test("does not wait for an id that no later process will have", async () => {
    const { nodes, other } = await leaveWithJobs("web~1", { queueFolder: temporaryFolder() });
    expect(await nodes.bulk(other, erase)).toBe(1);
  });
});

describe("a restored queue", () => {
  /** `web-1` has saved a job of ann and one of bob. `web-0` has erased ann since. */
  async function restart(discoveryMs: number) {
    const nodes = new Nodes();
    const spec = { queueFolder: temporaryFolder(), capabilities: [{ name: "worker" }] };
    const stopped = await nodes.start("web-1", {}, spec);
    for (const tenant of ["ann", "bob"]) await nodes.add(stopped, { tenant });
    stopped.node.close("a stop");
    await stopped.kill();
    const other = await nodes.start("web-0");
    await nodes.bulk(other, { action: "erase", filter: { tenant: "ann" } });
    return { nodes, other, restored: await nodes.start("web-1", {}, { ...spec, discoveryMs }) };
  }

  test("runs no job of a tenant that another queue has erased meanwhile", async () => {
    const { nodes, other, restored } = await restart(1_000);
    const pulled = restored.node.capabilities.pull("worker", { max: 2, waitMs: 5_000 });
    await nodes.cluster.time.elapse(200);
    await nodes.gossip(other, restored);
    expect(await nodes.value(pulled)).toMatchObject([{ tenant: "bob" }]);
    expect(queueOf(restored).jobCount).toBe(1);
  });

  test("erases that tenant also if it hears of the other queue late", async () => {
    const { nodes, other, restored } = await restart(10);
    expect(queueOf(restored).jobCount).toBe(2);
    await nodes.gossip(other, restored);
    await nodes.cluster.time.elapse(2_000);
    expect(queueOf(restored).jobCount).toBe(1);
  });

  /** `web-1` stops with the Demand paused, and with ann and bob paused and weighted. */
  async function stopPaused(nodes: Nodes, ...others: ClusterNode[]) {
    const spec = { queueFolder: temporaryFolder(), discoveryMs: 1_000 };
    const stopped = await nodes.start("web-1", {}, spec);
    await nodes.gossip(stopped, ...others);
    for (const tenant of ["ann", "bob"]) {
      await nodes.change(stopped, tenant, { case: "configure", value: { weight: 4 } });
      await nodes.change(stopped, tenant, { case: "pause", value: {} });
    }
    await nodes.value(stopped.work.call({ demand, case: "setPaused", value: true }));
    stopped.node.close("a stop");
    await nodes.leave(stopped, ...others);
    return async (other: ClusterNode) => {
      const restored = await nodes.start("web-1", {}, spec);
      await nodes.gossip(other, restored);
      await nodes.cluster.time.elapse(2_000);
      return restored;
    };
  }

  const managed = { pause: {}, settings: { weight: 4 } };

  test("repeats the resumes that another queue has got meanwhile, and no others", async () => {
    const nodes = new Nodes();
    const other = await nodes.start("web-0");
    const restart = await stopPaused(nodes, other);
    await nodes.change(other, "ann", { case: "resume", value: true });
    await nodes.change(other, "ann", { case: "configure", value: {} });
    await nodes.value(other.work.call({ demand, case: "setPaused", value: false }));
    const restored = await restart(other);
    const { pause, settings } = tenantAt(restored, "ann") ?? {};
    expect([pause, settings?.weight]).toEqual([undefined, undefined]);
    expect(tenantAt(restored, "bob")).toMatchObject(managed);
    expect(queueOf(restored).report(0).pauses).toBeUndefined();
  });

  test("asks again for the resumes if the other queue has not answered", async () => {
    const nodes = new Nodes();
    const other = await nodes.start("web-0");
    const restart = await stopPaused(nodes, other);
    await nodes.change(other, "ann", { case: "resume", value: true });
    const { demands } = other.node;
    const execute = demands.execute.bind(demands);
    const failing = vi
      .spyOn(demands, "execute")
      .mockImplementation(async (host, call) =>
        call.case === "readTenants" && call.value.name === "ann"
          ? { ok: false, refusal: { code: "INTERNAL", detail: "It has failed." } }
          : execute(host, call),
      );
    const restored = await restart(other);
    expect(tenantAt(restored, "ann")?.pause).toBeDefined();
    failing.mockRestore();
    await nodes.cluster.time.elapse(5_000);
    expect(tenantAt(restored, "ann")?.pause).toBeUndefined();
  });

  test("keeps its pauses beside a queue that has begun after its stop", async () => {
    const nodes = new Nodes();
    const restart = await stopPaused(nodes);
    const restored = await restart(await nodes.start("web-0"));
    expect(tenantAt(restored, "ann")).toMatchObject(managed);
    expect(queueOf(restored).report(0).pauses).toMatchObject([{ by: "call" }]);
  });
});
