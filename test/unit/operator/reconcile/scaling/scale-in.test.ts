import { describe, expect, test } from "vitest";
import type { PoolReport, SelectedPod } from "../../../../../operator/reconcile/index.ts";
import {
  noScaleIn,
  type ScaleInInput,
  type ScaleInState,
  type ScaleInStep,
  scaleInStep,
} from "../../../../../operator/reconcile/scaling/scale-in.ts";
import { rolesOf } from "../../../../../operator/reconcile/scaling/kept-queues.ts";
import { pod, pool, report, startMs } from "../reconcile-rig.ts";

type Pod = SelectedPod<PoolReport>;

const nowMs = startMs + 60_000;

/** A worker that runs some jobs and heard nothing of QUIESCE. */
function worker(name: string, running = 0): Pod {
  return { pod: pod(name), report: report(pool({ running }), { receivedAtMs: nowMs }) };
}

/** The same worker once it has nothing and takes nothing. */
function quiet(name: string, receivedAtMs: number): Pod {
  return { pod: pod(name), report: report(pool(), { quiesced: true, receivedAtMs }) };
}

interface Shown {
  readonly pods: readonly Pod[];
  /** As many as `pods` unless said. */
  readonly existing?: number;
  readonly current: number;
  readonly desired: number;
  readonly kind?: ScaleInInput["targetKind"];
  readonly state?: ScaleInState;
  readonly atMs?: number;
  readonly roles?: ScaleInInput["roles"];
}

function step(shown: Shown): ScaleInStep {
  const { pods, current, desired, kind = "Deployment", state = noScaleIn, atMs = nowMs } = shown;
  const { existing = pods.length, roles } = shown;
  return scaleInStep({ targetKind: kind, pods, existing, current, desired, roles }, state, atMs);
}

function names(pods: readonly Pod[]): string[] {
  return pods.map((it) => it.pod.name).sort();
}

test.each(["Deployment", "StatefulSet"] as const)(
  "a %s loses one member of a term at a time",
  (kind) => {
    const roles = rolesOf([{ members: ["uid-w-0", "uid-w-1"] }]);
    const primary = worker("w-0");
    const backup = worker("w-1");
    const other = worker("w-2", 5);
    const shown = { kind, roles, pods: [primary, backup, other], current: 3 };
    expect(step({ ...shown, desired: 2 }).quiesced, "last").toEqual(["uid-w-2"]);
    expect(step({ ...shown, desired: 0 }).quiesced).toEqual(["uid-w-1", "uid-w-2"]);
    const pods = [primary, { ...backup, pod: pod("w-1", { deleted: true }) }];
    const leaving = { kind, pods, existing: 1, current: 1, desired: 0 };
    expect(step({ ...leaving, roles }).quiesced).toEqual([]);
    const released = rolesOf([{ members: ["uid-w-0"] }]);
    expect(step({ ...leaving, roles: released }).quiesced).toEqual(["uid-w-0"]);
  },
);

describe("scaling in a Deployment", () => {
  test("quiesces the least busy pods, then the youngest, and removes none yet", () => {
    const young = { ...worker("d"), pod: pod("d", { createdAtMs: startMs }) };
    const pods = [worker("a", 2), worker("b", 1), worker("c"), young];
    const { quiesced, lowerBy, marked } = step({ pods, current: 4, desired: 2 });
    expect(quiesced).toEqual(["uid-c", "uid-d"]);
    expect([lowerBy, marked]).toEqual([0, []]);
  });

  test("scales down by the pods that confirmed, and marks exactly those", () => {
    const pods = [worker("a"), worker("b"), worker("c")];
    const { state } = step({ pods, current: 3, desired: 1 });
    const later = [worker("a"), quiet("b", nowMs + 5), worker("c")];
    const asked = state.candidates.map(({ podUid }) => podUid);
    expect(asked).toEqual(["uid-a", "uid-b"]);
    const next = step({ pods: later, current: 3, desired: 1, state, atMs: nowMs + 5 });
    expect(next.lowerBy).toBe(1);
    expect(names(next.marked)).toEqual(["b"]);
    expect(next.quiesced).toEqual(["uid-a", "uid-b"]);
  });

  test("ignores a confirmation from before the quiesce request", () => {
    const pods = [quiet("a", nowMs - 5)];
    const { state } = step({ pods, current: 1, desired: 0 });
    expect(step({ pods, current: 1, desired: 0, state, atMs: nowMs + 1 }).lowerBy).toBe(0);
  });

  test("ignores a confirmation from a sidecar that has since disconnected", () => {
    const { state } = step({ pods: [worker("a")], current: 1, desired: 0 });
    const gone = quiet("a", nowMs + 5);
    const pods = [{ ...gone, report: report(pool(), { ...gone.report, connected: false }) }];
    expect(step({ pods, current: 1, desired: 0, state, atMs: nowMs + 6 }).lowerBy).toBe(0);
  });

  test("resumes quiesced pods that are not yet scaled away when work returns", () => {
    const pods = [worker("a"), worker("b")];
    const { state } = step({ pods, current: 2, desired: 1 });
    expect(state.candidates).toHaveLength(1);
    const next = step({ pods, current: 2, desired: 2, state });
    expect([next.quiesced, next.lowerBy]).toEqual([[], 0]);
  });

  test("resumes a marked pod that still exists after 30 s, then cools down for 30 s", () => {
    const first = step({ pods: [worker("a")], current: 1, desired: 0 });
    const pods = [quiet("a", nowMs + 1)];
    const lowered = step({ pods, current: 1, desired: 0, state: first.state, atMs: nowMs + 1 });
    expect([lowered.lowerBy, lowered.changesAfterMs]).toEqual([1, 30_000]);
    const state = lowered.state;
    const waiting = step({ pods, current: 0, desired: 0, state, atMs: nowMs + 30_000 });
    expect([names(waiting.marked), waiting.quiesced]).toEqual([["a"], ["uid-a"]]);
    const overdue = step({ pods, current: 0, desired: 0, state, atMs: nowMs + 30_001 });
    expect([names(overdue.undone), overdue.quiesced, overdue.marked]).toEqual([["a"], [], []]);
    const resting = { pods, current: 1, desired: 0, state: overdue.state };
    expect(step({ ...resting, atMs: nowMs + 60_000 }).quiesced).toEqual([]);
    expect(step({ ...resting, atMs: nowMs + 60_001 }).quiesced).toEqual(["uid-a"]);
  });

  /** One of two pods was asked, confirmed and lowered. */
  function lowered(): ScaleInState {
    const first = step({ pods: [worker("a"), worker("b")], current: 2, desired: 1 });
    const pods = [quiet("a", nowMs + 1), worker("b")];
    const next = step({ pods, current: 2, desired: 1, state: first.state, atMs: nowMs + 1 });
    expect([next.lowerBy, names(next.marked)]).toEqual([1, ["a"]]);
    return next.state;
  }

  test("resumes a marked pod as soon as the target removes another pod instead", () => {
    const gone = { ...worker("b"), pod: pod("b", { deleted: true }) };
    const pods = [quiet("a", nowMs + 2), gone];
    const shown = { pods, current: 1, desired: 1, state: lowered(), atMs: nowMs + 2 };
    // The target may still count the one that is going.
    for (const existing of [1, 2]) {
      const next = step({ ...shown, existing });
      expect([next.quiesced, next.marked, next.undone]).toEqual([[], [], []]);
    }
  });

  test("resumes a marked pod when the target is back at its previous replica count", () => {
    const pods = [quiet("a", nowMs + 2), worker("b")];
    const shown = { pods, desired: 2, state: lowered(), atMs: nowMs + 2 };
    expect(step({ ...shown, current: 2 }).quiesced).toEqual([]);
    expect(step({ ...shown, current: 1 }).quiesced).toEqual(["uid-a"]);
  });

  test("keeps a marked pod quiesced while the target has a surplus pod without a sidecar", () => {
    const pods = [quiet("a", nowMs + 2), worker("b")];
    const shown = { pods, existing: 3, current: 2, desired: 2, state: lowered() };
    expect(step({ ...shown, atMs: nowMs + 2 }).quiesced).toEqual(["uid-a"]);
  });

  test("keeps a terminating pod quiesced until it is gone", () => {
    const { state } = step({ pods: [worker("a"), worker("b")], current: 2, desired: 1 });
    const leaving = { ...quiet("a", nowMs + 1), pod: pod("a", { deleted: true }) };
    const next = step({ pods: [leaving, worker("b")], current: 1, desired: 1, state });
    expect([next.quiesced, next.marked, next.lowerBy]).toEqual([["uid-a"], [], 0]);
    const gone = step({ pods: [worker("b")], current: 1, desired: 1, state: next.state });
    expect(gone.quiesced).toEqual([]);
  });

  test("removes replicas without a pod, and pending pods, first and at once", () => {
    const pending = { pod: pod("p", { pending: true }) };
    const pods = [worker("a", 1), pending];
    const first = step({ pods, current: 4, desired: 1 });
    expect([first.lowerBy, names(first.marked)]).toEqual([3, ["p"]]);
  });

  test("does not count a pod without a sidecar as a missing replica", () => {
    const pods = [worker("a", 2)];
    const shown = { pods, existing: 3, current: 4 };
    expect(step({ ...shown, desired: 1 })).toMatchObject({ lowerBy: 1, quiesced: ["uid-a"] });
    expect(step({ ...shown, desired: 3 })).toMatchObject({ lowerBy: 1, quiesced: [] });
  });

  test("does not treat pods that the target has not counted yet as missing replicas", () => {
    const pods = [worker("a", 1), worker("b", 1)];
    expect(step({ pods, existing: 0, current: 2, desired: 1 }).lowerBy).toBe(0);
  });

  test("does not remove a pod whose sidecar is not connected", () => {
    const pods = [{ pod: pod("a") }, worker("b", 5)];
    const { quiesced, lowerBy } = step({ pods, current: 2, desired: 0 });
    expect([quiesced, lowerBy]).toEqual([["uid-b"], 0]);
  });

  test("replaces a candidate whose sidecar has disconnected", () => {
    const { state } = step({ pods: [worker("a"), worker("b", 1)], current: 2, desired: 1 });
    const away = report(pool(), { connected: false, receivedAtMs: nowMs });
    const pods = [{ pod: pod("a"), report: away }, worker("b", 1)];
    const next = step({ pods, current: 2, desired: 1, state, atMs: nowMs + 10_000 });
    expect(next.quiesced).toEqual(["uid-b"]);
  });
});

describe("scaling in a StatefulSet", () => {
  const kind = "StatefulSet";

  test("quiesces the highest ordinals, compared as numbers", () => {
    const pods = [worker("w-2"), worker("w-9", 3), worker("w-10", 3)];
    expect(step({ kind, pods, current: 3, desired: 1 }).quiesced).toEqual(["uid-w-10", "uid-w-9"]);
  });

  test("does not count a pod without a sidecar as a missing replica", () => {
    const shown = { kind, pods: [worker("w-0")], existing: 3, current: 4 } as const;
    expect(step({ ...shown, desired: 1 }).lowerBy).toBe(1);
  });

  test("does not remove an unreported pod because a lower ordinal has confirmed", () => {
    const shown = { kind, current: 3, desired: 1 } as const;
    const silent = { pod: pod("w-2") };
    const { state } = step({ ...shown, pods: [worker("w-0"), worker("w-1"), silent] });
    const atMs = nowMs + 5;
    const pods = [worker("w-0"), quiet("w-1", atMs), silent];
    expect(step({ ...shown, pods, state, atMs }).lowerBy).toBe(0);
  });

  test("scales down only by consecutive confirmed pods from the top, and marks none", () => {
    const pods = [worker("w-0"), worker("w-1"), worker("w-2")];
    const { state } = step({ kind, pods, current: 3, desired: 1 });
    const atMs = nowMs + 5;
    const lower = [worker("w-0"), quiet("w-1", atMs), worker("w-2", 1)];
    const held = step({ kind, pods: lower, current: 3, desired: 1, state, atMs });
    expect([held.lowerBy, held.marked]).toEqual([0, []]);
    const upper = [worker("w-0"), worker("w-1"), quiet("w-2", atMs)];
    const one = step({ kind, pods: upper, current: 3, desired: 1, state, atMs });
    expect([one.lowerBy, one.marked]).toEqual([1, []]);
  });

  test("does not remove the top pod because an ordinal in the middle is missing", () => {
    const pods = [worker("w-0"), worker("w-2", 1)];
    expect(step({ kind, pods, current: 3, desired: 1 }).lowerBy).toBe(0);
  });

  test("scales down at once for missing ordinals at the top", () => {
    const pods = [worker("w-0"), worker("w-1", 1)];
    expect(step({ kind, pods, current: 4, desired: 1 }).lowerBy).toBe(2);
  });
});
