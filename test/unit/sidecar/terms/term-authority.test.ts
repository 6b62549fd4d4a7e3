import { expect, test } from "vitest";
import { type DemandPod, reportsWaitMs, type Term } from "../../../../sidecar/terms/queue-term.ts";
import { TermAuthority } from "../../../../sidecar/terms/term-authority.ts";

const member = (nodeId: string) => ({ nodeId, incarnation: 1 });
const a = member("a");
const b = member("b");
const c = member("c");
const term: Term = { number: 7, queueId: 100, primary: a, primarySince: 5, backup: b };
const report = { term, replica: undefined, isCurrent: false, isFinal: true };

function pod(nodeId: string, over: Partial<DemandPod> = {}): DemandPod {
  return {
    ...member(nodeId),
    state: "running",
    isEligible: true,
    startedAtMs: 0,
    host: "",
    ...over,
  };
}

function authorityOf(pods: readonly DemandPod[], patientUntilMs?: number): TermAuthority {
  const authority = new TermAuthority(patientUntilMs);
  authority.stored(term);
  authority.setPods(pods);
  return authority;
}

test("a primary cannot switch roles with a backup that has terminated", () => {
  const swap = (pods: readonly DemandPod[]) => {
    const authority = authorityOf(pods);
    authority.heard(a, { report, request: { after: term, primary: b, backup: a } });
    return authority.decide(0, 200)?.term.primary;
  };
  expect(swap([pod("a"), pod("b")])).toEqual(b);
  expect(swap([pod("a")])).toBeUndefined();
});

test("a new authority waits longer for an unreported pod before it starts an empty queue", () => {
  const authority = authorityOf([pod("c"), pod("d", { incarnation: 0 })], 40_000);
  authority.heard(c, { report });
  expect(authority.decide(0, 200)).toBeUndefined();
  expect(authority.decide(reportsWaitMs, 200)).toBeUndefined();
  expect(authority.nextDeadlineMs()).toBe(40_000);
  expect(authority.decide(40_000, 200)?.cause).toBe("empty");
});

test("after the store is rolled back, terms continue above the highest that a pod knows", () => {
  const authority = authorityOf([pod("a"), pod("b")]);
  const later = { ...term, number: 9, primary: b, primarySince: 8, backup: a };
  for (const from of [a, b]) authority.heard(from, { report: { ...report, term: later } });
  expect(authority.decide(0, 200)).toEqual({ term: { ...later, number: 10 }, cause: "recovered" });
});

test("a notice has at most 64 pods: the members, and then those that can become the backup", () => {
  const silent = Array.from({ length: 1_000 }, (_, at) => pod(`silent-${at}`, { startedAtMs: 9 }));
  const authority = authorityOf([...silent, pod("c"), pod("a")]);
  authority.heard(c, { report });
  const pods = authority.notice()?.pods ?? [];
  expect(pods).toHaveLength(64);
  expect(pods.filter(({ isEligible }) => isEligible)).toEqual([pod("c")]);
  expect(pods.slice(0, 2)).toMatchObject([a, { ...b, state: "ended" }]);
});

/** `a` and `b` have the queue, but the Demand selects only these pods now. */
function withNewSelector(...selected: DemandPod[]): TermAuthority {
  const authority = authorityOf([]);
  const pods = ["a", "b"].map((it) => ({ ...pod(it), isEligible: false, isConnected: true }));
  authority.setPods(selected, { workers: { demand: "mails", pods } });
  for (const it of [a, b, ...selected]) authority.heard(it, { report });
  return authority;
}

test("members that are no longer selected stand by, however long no other pod comes", () => {
  const authority = withNewSelector();
  const standingBy = { ...term, standbys: ["a", "b"] };
  expect(authority.decide(0, 200)).toEqual({ cause: "standbys", term: standingBy });
  authority.stored(standingBy);
  expect(authority.decide(86_400_000, 200)).toBeUndefined();
});

const handedOver = { ...term, number: 9, primary: c, primarySince: 9, backup: a };
const listedA = (authority: TermAuthority) =>
  authority.notice()?.pods.find(({ nodeId }) => nodeId === "a");

test("a member that is no longer selected retires once a selected pod is the primary", () => {
  const authority = withNewSelector(pod("c"), pod("d"));
  expect(listedA(authority)).toMatchObject({ state: "running", isStandby: true });
  authority.stored(handedOver);
  expect(listedA(authority)).toMatchObject({ state: "stopping" });
});

test("a backup that is no longer selected stays while no pod can replace it", () => {
  const authority = withNewSelector(pod("c"), pod("d", { state: "stopping" }));
  authority.stored(handedOver);
  expect(listedA(authority)).toMatchObject({ state: "running" });
});

test("the pod of a Kubernetes Job is named only for a newer replica, or if there is no other pod", () => {
  const named = (tick: number, pods: readonly DemandPod[]) => {
    const authority = authorityOf([
      pod("job", { isOfKubernetesJob: true, startedAtMs: 9 }),
      ...pods,
    ]);
    authority.heard(member("job"), { report: { ...report, replica: { primarySince: 5, tick } } });
    authority.heard(c, { report: { ...report, replica: { primarySince: 5, tick: 1 } } });
    return authority.decide(0, 200)?.term.primary.nodeId;
  };
  expect([named(1, [pod("c")]), named(2, [pod("c")]), named(1, [])]).toEqual(["c", "job", "job"]);
});

test("a primary that has left while it had a backup may not have known of its jobs", () => {
  const authority = authorityOf([pod("a")]);
  authority.heard(a, { report: { ...report, hasLeft: true } });
  expect(authority.decide(0, 200)).toEqual({
    term: { ...term, isClosed: true },
    cause: "abandoned",
  });
});

const left = { ...report, hasLeft: true, replica: { primarySince: 5, tick: 1 } };

test("a pod that has left is recalled for its replica only once both members have ended", () => {
  const authority = authorityOf([pod("a"), pod("c")]);
  authority.heard(c, { report: left });
  expect(authority.decide(0, 200)).toBeUndefined();
  authority.setPods([pod("c")]);
  const decision = authority.decide(0, 200);
  expect(decision).toMatchObject({ cause: "oldReplica", term: { primary: c, queueId: 200 } });
  authority.stored(decision?.term);
  // The operator repeats the last report, which is from before the new term.
  authority.heard(c, { report: left });
  expect(authority.decide(1, 201)).toBeUndefined();
  authority.setPods([]);
  expect(authority.decide(2, 202)?.cause).toBe("abandoned");
});

test("a pod that has left is not recalled if it does not respond to the end of the members", () => {
  const authority = authorityOf([pod("c"), pod("d")]);
  authority.heard(c, { report: { ...left, isFinal: false } });
  authority.heard(member("d"), { report });
  expect(authority.decide(0, 200)).toBeUndefined();
  expect(authority.decide(reportsWaitMs, 200)?.cause).toBe("empty");
});

test("a pod that has left is never recalled after a finished queue", () => {
  const authority = authorityOf([pod("a"), pod("c")]);
  authority.stored({ ...term, backup: undefined });
  authority.heard(c, { report: left });
  authority.heard(a, { report: { ...report, hasLeft: true } });
  const decision = authority.decide(0, 200);
  expect(decision?.cause).toBe("finished");
  authority.stored(decision?.term);
  expect(authority.decide(reportsWaitMs, 200)).toBeUndefined();
});
