import { describe, expect, test, vi } from "vitest";
import { PostgresStore } from "../../../../../sidecar/work/host/postgres-store.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { type PartialDemandOptions, queueOptions } from "../../../../support/engine-options.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

const hourly = { perSecond: 1 / 3_600, burst: 1 };
const limitOfOne = { case: "configure", value: { maxRunning: 1 } } as const;
const fast = { perSecond: 100, burst: 1 };

/** Whether a primary reports a stall, if its window never loads a ready row of the key `a`. */
async function reportsStall(limits: PartialDemandOptions, prepare?: (rig: DemandRig) => unknown) {
  const options = { ...limits, lease: { durationMs: 600_000 } };
  const time = new FakeTime();
  const rig = new DemandRig(options);
  const call = ({ restricted_tenants: restricted }: { restricted_tenants: string[] }) =>
    Promise.resolve([{ counts: { free: restricted.includes("a") ? 0 : 1 }, tookMs: 0 }]);
  const components = {
    database: () => ({
      register: () => Promise.resolve({ id: 1 }),
      shared: { countWaiting: { call }, audit: { call: () => Promise.resolve([]) } },
    }),
    self: { nodeId: "web-0", incarnation: 7 },
    clock: time,
    timers: time,
    random: { next: () => 0.5 },
    idIssuer: { of: () => undefined },
  };
  const prepared = { name: "thumbs", options: queueOptions(options) };
  const host = new PostgresStore(components as never, { prepared: () => prepared } as never);
  vi.spyOn(host.pod, "queue", "get").mockReturnValue(rig.queue);
  rig.queue.advance(rig.nowMs);
  prepare?.(rig);
  host.followTerm();
  for (let step = 0; step < 10; step += 1) {
    rig.queue.advance((rig.nowMs += 10_000));
    await time.elapse(10_000);
  }
  const { runnableSeconds = 0 } = host.report(rig.queue.report(rig.nowMs));
  host.close();
  return runnableSeconds >= 60;
}

const running = (tenant: string) => (rig: DemandRig) => {
  const worker = rig.worker("worker-0", 1);
  rig.add({ tenant });
  worker.started();
  return worker;
};

const paused = (tenant: string) => (rig: DemandRig) => {
  const worker = running(tenant)(rig);
  worker.fail(worker.lease(), { pauseTenantMs: 600_000 });
};

function useHourlyToken(rig: DemandRig): void {
  rig.elapse(3_601_000);
  running("a")(rig);
}

function dropJob(rig: DemandRig): void {
  rig.queue.paging.forget(rig.add({ tenant: "a" }));
}

type Case = [string, PartialDemandOptions, ((rig: DemandRig) => unknown)?];

describe("a row that the window does not load", () => {
  test.for<Case>([
    ["there is no limit", {}],
    ["maxRunning is not reached", { maxRunning: { demand: 2, perTenant: 2 } }, running("a")],
    ["rateLimit is not reached", { rateLimit: { demand: fast, perTenant: fast } }],
    ["another key is at its limit", { maxRunning: { perTenant: 1 } }, running("b")],
    ["another tenant is paused", {}, paused("b")],
    [
      "its key has tokens again",
      { rateLimit: { perTenant: { perSecond: 1, burst: 999 } } },
      dropJob,
    ],
  ])("is a stall if %s", async ([, limits, prepare]) => {
    expect(await reportsStall(limits, prepare)).toBe(true);
  });

  test.for<Case>([
    ["the Demand is paused", { paused: true }],
    ["the Demand is at maxRunning", { maxRunning: { demand: 1 } }, running("b")],
    ["the Demand has no token", { rateLimit: { demand: hourly } }],
    ["its key is at maxRunning", { maxRunning: { perTenant: 1 } }, running("a")],
    ["its key has used its token", { rateLimit: { perTenant: hourly } }, useHourlyToken],
    ["no key has a token yet", { rateLimit: { perTenant: hourly } }],
    ["its tenant is paused", {}, paused("a")],
    ["its tenant has a limit of its own", {}, (rig) => rig.changeTenant("a", limitOfOne)],
  ])("is no stall if %s", async ([, limits, prepare]) => {
    expect(await reportsStall(limits, prepare)).toBe(false);
  });

  test("is no stall if its key is blocked, but a count cannot be sent so many keys", async () => {
    const keys = [...Array.from({ length: 20_000 }, (_, index) => `key-${index}`), "a"];
    const block = ({ queue }: DemandRig) =>
      vi.spyOn(queue.paging, "restrictedTenants").mockReturnValue(keys);
    expect(await reportsStall({}, block)).toBe(false);
  });
});
