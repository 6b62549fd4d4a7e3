import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  initialState,
  desiredReplicas,
  type DesiredReplicas,
  type ScaleSpec,
  type DesiredReplicasInput,
} from "../../../../../operator/reconcile/scaling/desired-replicas.ts";

const scale: ScaleSpec = {
  targetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "worker" },
  minReplicas: 0,
  maxReplicas: 10,
  jobsPerReplica: 10,
  idleAfter: "5m",
  stabilization: "1m",
};

/** Every job can have a replica of its own. */
type Step = Omit<DesiredReplicasInput, "usable"> & { readonly atMs: number };

function wishes(steps: readonly Step[], spec = scale): DesiredReplicas[] {
  let state = initialState(steps[0]?.current ?? 0, undefined, 0);
  return steps.map((step) => {
    const wish = desiredReplicas(spec, { ...step, usable: step.jobs }, { state, nowMs: step.atMs });
    state = wish.state;
    return wish;
  });
}

function desired(steps: Parameters<typeof wishes>[0], spec = scale): number[] {
  return wishes(steps, spec).map((wish) => wish.desired);
}

const known = { unknown: false };

describe("the desired replica count", () => {
  test("rises at once with the work, up to maxReplicas", () => {
    expect(
      desired([
        { atMs: 0, current: 0, jobs: 1, ...known },
        { atMs: 1, current: 1, jobs: 25, ...known },
        { atMs: 2, current: 3, jobs: 5_000, ...known },
      ]),
    ).toEqual([1, 3, 10]);
  });

  test("falls only to the highest recommendation in the stabilization window", () => {
    expect(
      desired([
        { atMs: 0, current: 8, jobs: 80, ...known },
        { atMs: 30_000, current: 8, jobs: 40, ...known },
        { atMs: 59_999, current: 8, jobs: 10, ...known },
        { atMs: 60_000, current: 8, jobs: 10, ...known },
        { atMs: 90_000, current: 4, jobs: 10, ...known },
      ]),
    ).toEqual([8, 8, 8, 4, 1]);
  });

  test("keeps one replica until idleAfter has passed without work", () => {
    const steps = [
      { atMs: 0, current: 1, jobs: 1, ...known },
      { atMs: 299_999, current: 1, jobs: 0, ...known },
      { atMs: 300_000, current: 1, jobs: 0, ...known },
      { atMs: 360_000, current: 1, jobs: 0, ...known },
    ];
    expect(desired(steps)).toEqual([1, 1, 1, 0]);
  });

  test("never falls while a queue is unknown, but can still rise", () => {
    const unknown = { unknown: true };
    expect(
      desired([
        { atMs: 0, current: 3, jobs: 0, ...unknown },
        { atMs: 1_000_000, current: 3, jobs: 0, ...unknown },
        { atMs: 1_000_001, current: 3, jobs: 60, ...unknown },
      ]),
    ).toEqual([3, 3, 6]);
  });

  test("does not count time with an unknown queue as idle time", () => {
    const steps = [
      { atMs: 0, current: 1, jobs: 0, ...known },
      { atMs: 400_000, current: 1, jobs: 0, unknown: true },
      { atMs: 400_001, current: 1, jobs: 0, ...known },
      { atMs: 699_999, current: 1, jobs: 0, ...known },
      { atMs: 700_000, current: 1, jobs: 0, ...known },
      { atMs: 760_000, current: 1, jobs: 0, ...known },
    ];
    expect(desired(steps)).toEqual([1, 1, 1, 1, 1, 0]);
  });

  test("stays for the stabilization window after an unknown queue has reported", () => {
    const steps = [
      { atMs: 0, current: 8, jobs: 80, ...known },
      { atMs: 100_000, current: 8, jobs: 10, unknown: true },
      { atMs: 100_001, current: 8, jobs: 10, ...known },
      { atMs: 159_999, current: 8, jobs: 10, ...known },
      { atMs: 160_000, current: 8, jobs: 10, ...known },
    ];
    expect(desired(steps)).toEqual([8, 8, 8, 8, 1]);
  });

  test("has no scheduled change while a queue is unknown", () => {
    const [wish] = wishes([{ atMs: 0, current: 3, jobs: 0, unknown: true }]);
    expect(wish?.changesAfterMs).toBe(Number.POSITIVE_INFINITY);
  });

  test("stays at 0 if there has never been work", () => {
    expect(desired([{ atMs: 0, current: 0, jobs: 0, ...known }])).toEqual([0]);
  });

  test("rises to minReplicas without work", () => {
    const steps = [{ atMs: 0, current: 0, jobs: 0, ...known }];
    expect(desired(steps, { ...scale, minReplicas: 2 })).toEqual([2]);
  });

  test("falls to maxReplicas when that is lowered", () => {
    const steps = [{ atMs: 0, current: 20, jobs: 5_000, ...known }];
    expect(desired(steps)).toEqual([10]);
  });

  test("comes with the delay until it changes without new input", () => {
    const [, second] = wishes([
      { atMs: 0, current: 8, jobs: 80, ...known },
      { atMs: 20_000, current: 8, jobs: 10, ...known },
    ]);
    expect(second?.changesAfterMs).toBe(40_000);
  });

  test("uses the idle time that an earlier leader recorded", () => {
    const state = initialState(1, 0, 290_000);
    const wish = desiredReplicas(
      scale,
      { current: 1, jobs: 0, usable: 0, unknown: false },
      { state, nowMs: 350_000 },
    );
    expect(wish.desired).toBe(0);
  });

  test("matches a reference model for any workload", async () => {
    const step = fc.record({
      passMs: fc.integer({ min: 1, max: 40_000 }),
      jobs: fc.integer({ min: 0, max: 120 }),
    });
    await fc.assert(
      fc.property(fc.array(step, { minLength: 1, maxLength: 40 }), (steps) => {
        let state = initialState(3, undefined, 0);
        let current = 3;
        let nowMs = 0;
        const history = [{ atMs: 0, replicas: 3 }];
        let workedAtMs = 0;
        for (const { passMs, jobs } of steps) {
          nowMs += passMs;
          if (jobs > 0) workedAtMs = nowMs;
          const idle = nowMs - workedAtMs >= 300_000;
          const floor = idle || (current === 0 && jobs === 0) ? 0 : 1;
          const replicas = Math.min(10, Math.max(Math.ceil(jobs / 10), floor));
          history.push({ atMs: nowMs, replicas });
          const recent = history.filter(({ atMs }) => atMs > nowMs - 60_000);
          const highest = Math.max(...recent.map((it) => it.replicas));
          const expected = replicas > current ? replicas : Math.min(current, highest);
          const input = { jobs, usable: jobs, unknown: false, current };
          const wish = desiredReplicas(scale, input, { state, nowMs });
          expect(wish.desired).toBe(expected);
          expect(wish.state.recommendations.length).toBeLessThanOrEqual(scale.maxReplicas + 1);
          state = wish.state;
          current = wish.desired;
        }
      }),
    );
  });
});
