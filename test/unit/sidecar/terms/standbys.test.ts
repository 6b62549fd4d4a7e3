import { expect, test } from "vitest";
import type { DemandPod, PodReport, Term } from "../../../../sidecar/terms/queue-term.ts";
import type { Worker } from "../../../../sidecar/terms/standbys.ts";
import { TermAuthority } from "../../../../sidecar/terms/term-authority.ts";

const member = (nodeId: string) => ({ nodeId, incarnation: 1 });
const alone: Term = {
  number: 7,
  queueId: 100,
  primary: member("web"),
  primarySince: 5,
  backup: undefined,
};
const idle: PodReport = { term: alone, replica: undefined, isCurrent: false };

function pod(nodeId: string, host: string, over: Partial<DemandPod> = {}): DemandPod {
  return { ...member(nodeId), state: "running", isEligible: true, startedAtMs: 0, host, ...over };
}

function worker(nodeId: string, host: string, over: Partial<Worker> = {}): Worker {
  return { ...pod(nodeId, host), isConnected: true, ...over };
}

interface Situation {
  readonly workers: readonly Worker[];
  readonly term?: Partial<Term>;
  readonly producers?: readonly DemandPod[];
  readonly reports?: Readonly<Record<string, Partial<PodReport>>>;
  readonly demand?: string;
  readonly isNew?: boolean;
}

/** An authority that has decided once, and has stored its decision. */
function decided(situation: Situation): TermAuthority {
  const { workers, producers = [pod("web", "one")], reports = {}, demand = "mails" } = situation;
  const authority = new TermAuthority(situation.isNew ? Infinity : undefined);
  authority.stored({ ...alone, ...situation.term });
  authority.setPods(producers, { workers: { demand, pods: workers } });
  for (const [id, report] of Object.entries(reports)) {
    authority.heard(member(id), { report: { ...idle, ...report } });
  }
  authority.stored(authority.decide(0, 200)?.term ?? authority.term);
  return authority;
}

const standbysIn = (situation: Situation) => decided(situation).term?.standbys;

const stateOf = (nodeId: string, situation: Situation) =>
  decided(situation)
    .notice()
    ?.pods.find((it) => it.nodeId === nodeId)?.state;

test("two running workers are named, on different hosts, and the term keeps its number", () => {
  const workers = [
    ...["a", "b", "c"].map((id) => worker(id, "two")),
    worker("d", "three"),
    worker("stopping", "four", { state: "stopping" }),
    worker("silent", "five", { isConnected: false }),
  ];
  const { term } = decided({ workers });
  expect(term).toEqual({ ...alone, standbys: [expect.stringMatching(/^[abc]$/), "d"] });
});

test("standbys stay when workers are added, unless that brings a second host", () => {
  const term = { standbys: ["a", "b"] };
  const reports = { a: {}, b: {} };
  const workers = ["a", "b", "c", "d", "e"].map((id) => worker(id, "two"));
  expect(standbysIn({ workers, term, reports })).toEqual(["a", "b"]);
  const more = [...workers, worker("far", "three")];
  expect(standbysIn({ workers: more, term, reports })).toEqual([expect.any(String), "far"]);
});

test("the standbys of many Demands are spread over the workers", () => {
  const workers = ["a", "b", "c", "d", "e", "f"].map((id) => worker(id, id));
  const named = Array.from({ length: 30 }, (_, at) => standbysIn({ workers, demand: `d-${at}` }));
  expect(new Set(named.flat()).size).toBe(workers.length);
});

test("a standby that stops is replaced, and stays while it is a member", () => {
  const workers = [
    worker("a", "two", { state: "stopping" }),
    worker("b", "two"),
    worker("c", "two"),
  ];
  const situation = { workers, reports: { a: {}, b: {} } };
  expect(standbysIn({ ...situation, term: { standbys: ["a", "b"] } })).toEqual(["b", "c"]);
  const term = { standbys: ["a", "b"], backup: member("a") };
  expect(standbysIn({ ...situation, term })).toEqual(["a", "b", "c"]);
});

test("a new authority keeps the standbys that have not reconnected yet", () => {
  const unheard = { isConnected: false, incarnation: 0 };
  const workers = [worker("a", "", unheard), worker("b", "", unheard), worker("c", "two")];
  const term = { standbys: ["a", "b"] };
  expect(standbysIn({ workers, term, isNew: true })).toEqual(["a", "b"]);
  expect(standbysIn({ workers, term })).toEqual(["c"]);
});

test("a pod that may no longer stand by stays while it is filled, proposed or a member", () => {
  const workers = [worker("a", "two", { isEligible: false, mustLeave: true })];
  const term = { standbys: ["a"] };
  expect(standbysIn({ workers, term, reports: { a: {} } })).toBeUndefined();
  for (const report of [{ isFilling: true }, { isCurrent: true }]) {
    expect(standbysIn({ workers, term, reports: { a: report } })).toEqual(["a"]);
  }
  const named = { workers, term: { ...term, backup: member("a") }, reports: { a: {} } };
  expect(standbysIn(named)).toEqual(["a"]);
  expect(stateOf("a", named), "so that the primary releases it").toBe("stopping");
});

test("such a pod is not asked to leave while no producer stays", () => {
  const workers = [worker("a", "two", { isEligible: false, mustLeave: true })];
  const situation = { workers, term: { standbys: ["a"], backup: member("a") }, reports: { a: {} } };
  const producers = [pod("web", "one", { state: "stopping" })];
  expect(stateOf("a", { ...situation, producers })).toBe("running");
});

test("a worker that is a member does not count as ended when the stored term is gone", () => {
  const authority = new TermAuthority();
  const workers = [worker("a", "two"), worker("b", "three")];
  authority.setPods([pod("web", "one")], { workers: { demand: "mails", pods: workers } });
  const term = { ...alone, primary: member("a"), backup: member("b") };
  authority.heard(member("web"), { report: { ...idle, term } });
  const recovered = { ...term, number: 8, standbys: ["a", "b"] };
  expect(authority.decide(0, 200)).toEqual({ cause: "recovered", term: recovered });
});

test("a Demand that has never had a producer gets no queue at its workers", () => {
  const authority = new TermAuthority();
  authority.setPods([], { workers: { demand: "mails", pods: [worker("a", "two")] } });
  expect(authority.decide(60_000, 200)).toBeUndefined();
});
