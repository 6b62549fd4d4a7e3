/**
 * A compromised sidecar may report any number that the wire format allows. These reports take the
 * path of real ones: through the hub, and into the reconciliation of the resources that select its
 * pod.
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  frontReport,
  poolReport,
  queueReport,
} from "../../../../../operator/controller/cache/sidecar-reports.ts";
import {
  reconcileCapability,
  reconcileDemand,
  reconcileTier,
  type SidecarReport,
  workOfRoute,
} from "../../../../../operator/reconcile/index.ts";
import { storedKinds } from "../../../../../resources/index.ts";
import {
  MulticastFinding,
  RefusalCode,
  type ReportSchema,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { testCapability, testDemand, testTier } from "../control-rig.ts";
import { HubRig, only } from "../hub-rig.ts";
import {
  pod,
  startMs,
  storedCapability,
  storedDemand,
  storedTier,
} from "../../reconcile/reconcile-rig.ts";

type ReportInit = MessageInitShape<typeof ReportSchema>;

const demand = testDemand();
const capability = testCapability();
const tier = testTier();
const maxReplicas = 7;
const maxStreams = 20_000;

/** The hub after one report, and what it told the sidecar. */
function afterReport(value: ReportInit) {
  const rig = HubRig.leading();
  const selecting = { demands: [demand], capabilities: [capability], tiers: [tier] };
  const { pod: reporting, stream } = rig.attached(selecting);
  rig.send(stream, { case: "report", value });
  const state = rig.hub.sidecar(reporting.uid);
  if (state === undefined) throw new Error("the hub does not know the pod");
  return { state, ended: rig.refusals, answers: rig.takeAll(stream) };
}

/** What the operator would write of each kind when `count` sidecars report the same. */
function statusesOf(value: ReportInit, count: number) {
  const { state } = afterReport(value);
  const nowMs = 60_000;
  const of = { uid: "", originMs: startMs, capabilityUids: [], nowMs };
  const selected = <Part>(report: SidecarReport<Part>) =>
    Array.from({ length: count }, () => ({
      pod: pod("a"),
      report: { ...report, acknowledged: { generation: 1 } },
    }));
  const seen = { contract: { ok: true }, leaderSinceMs: startMs, reconcilePaused: false } as const;
  const queues = selected(queueReport(state, { ...of, uid: demand.uid }, 1));
  const pools = selected(poolReport(state, { ...of, uid: capability.uid }));
  const fronts = selected(frontReport(state, { ...of, uid: tier.uid }));
  const work = workOfRoute(
    queues.map((it) => ({ ...it, maxJobs: 100, maxProviders: 10 })),
    startMs + nowMs,
  );
  const found = { found: true, podUids: new Set<string>() } as const;
  const target = { ...found, replicas: 1, pods: 1, resourceVersion: "1" };
  const scaling = { work, target };
  const scaled = storedCapability((it) => {
    it.spec.scale = { targetRef: { kind: "Deployment", name: "worker" }, maxReplicas };
  });
  const atMs = startMs + nowMs;
  return {
    Demand: reconcileDemand(storedDemand(), { ...seen, pods: queues }, atMs).status,
    Capability: reconcileCapability(scaled, { ...seen, pods: pools, scaling }, atMs).status,
    SessionTier: reconcileTier(storedTier(), { ...seen, pods: fronts }, atMs).status,
  };
}

/** The definitions take the statuses: their schema, and the form of a moment. */
function expectWritable({ Demand, Capability, SessionTier }: ReturnType<typeof statusesOf>): void {
  expect(storedKinds.Demand.readStatus(Demand)).toEqual(Demand);
  expect(storedKinds.Capability.readStatus(Capability)).toEqual(Capability);
  expect(storedKinds.SessionTier.readStatus(SessionTier)).toEqual(SessionTier);
  expect(Demand.oldestReadySince ?? "2026-01-01T00:00:00Z").toMatch(/^20\d\d-[-\d]+T[:\d]+Z$/);
  expect(Capability.scale?.desiredReplicas).toBeLessThanOrEqual(maxReplicas);
}

const uint64 = fc.oneof(
  fc.constantFrom(0n, 1n, 2n ** 53n, 2n ** 63n, 2n ** 64n - 1n),
  fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
);
const uint32 = fc.oneof(fc.constantFrom(0, 0xffff_ffff), fc.nat(0xffff_ffff));
const duration = fc.record({
  seconds: fc.oneof(
    fc.constantFrom(-(2n ** 63n), -1n, 9n * 10n ** 15n, 2n ** 63n - 1n),
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  ),
  nanos: fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 }),
});
const report: fc.Arbitrary<ReportInit> = fc
  .record({
    counts: fc.record({
      ready: uint32,
      running: uint32,
      delayed: uint32,
      done: uint32,
      dead: uint32,
      cancelled: uint32,
      expired: uint32,
    }),
    oldestReady: duration,
    pool: fc.record({ running: uint32, slots: uint32, credit: uint32, idle: duration }),
    table: fc.record({
      entries: uint64,
      capacity: uint64,
      hits: uint64,
      misses: uint64,
      evictions: uint64,
    }),
    multicast: fc.record({ heard: uint32, known: uint32 }),
  })
  .map(({ counts, oldestReady, pool, table, multicast }) => ({
    demands: [{ resource: { uid: demand.uid }, counts, oldestReady }],
    capabilities: [{ resource: { uid: capability.uid }, ...pool }],
    tiers: [{ resource: { uid: tier.uid }, ...table }],
    multicast: { finding: MulticastFinding.SOME_HEARD, ...multicast },
  }));

test("every status is writable, whatever numbers a sidecar reports", async () => {
  await fc.assert(
    fc.property(report, (value) => {
      expectWritable(statusesOf(value, 1));
    }),
  );
});

test("statuses stay writable if the maximum number of sidecars report the largest numbers", () => {
  const most = 2n ** 64n - 1n;
  const many = 0xffff_ffff;
  const counts = { ready: many, running: many, delayed: many, done: many, dead: many };
  const table = { entries: most, capacity: most, hits: most, misses: most, evictions: most };
  const all: ReportInit = {
    demands: [{ resource: { uid: demand.uid }, counts }],
    capabilities: [{ resource: { uid: capability.uid }, running: 0xffff_ffff }],
    tiers: [{ resource: { uid: tier.uid }, ...table }],
    multicast: { finding: MulticastFinding.SOME_HEARD, heard: 0xffff_ffff, known: 0xffff_ffff },
  };
  expectWritable(statusesOf(all, maxStreams));
});

test("an out-of-range number is clamped and reported to its sidecar, and the stream stays open", () => {
  const counts = { ready: 2 ** 31, running: 3 };
  const { state, ended, answers } = afterReport({
    demands: [{ resource: { uid: demand.uid }, counts }],
  });
  expect(ended.size).toBe(0);
  expect(state.report?.demands[0]?.counts).toMatchObject({ ready: 10_000_000, running: 3 });
  const { code, message } = only(answers, "refusal");
  expect(code).toBe(RefusalCode.OUT_OF_BOUNDS);
  expect(message).toMatch(/demands\.counts\.ready 2147483648 .* 0 … 10000000\./);
});

test("the report of the largest allowed queue is accepted unchanged", () => {
  const counts = { ready: 1_000_000, done: 1_000_000, dead: 1_000_000 };
  const oldestReady = { seconds: 366n * 86_400n, nanos: 999_999_999 };
  const demands = [{ resource: { uid: demand.uid }, counts, oldestReady }];
  const { state, answers } = afterReport({ demands });
  expect(state.report?.demands[0]).toMatchObject({ counts, oldestReady });
  expect(answers).toEqual([]);
});
