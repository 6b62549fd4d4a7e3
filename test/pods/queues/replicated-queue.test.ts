/**
 * The default queue, first through the planned stops of one or two producers, and then in a
 * campaign: three producers and two workers use it with keys, limits and a schedule through 10
 * rollouts, 5 forced deletions and 3 lost nodes, each begun when `Redundant` is True. The times of
 * stops and failovers are printed.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { DemandStatus, StoredTerm } from "../../../resources/index.ts";
import { eventually } from "../../support/eventually.ts";
import {
  excessGrants,
  type History,
  type HistoryLine,
  historyOf,
  jobsOutOfOrder,
  keysWithTwoJobIds,
  lostJobs,
  maxConcurrentLeases,
  overlappingLeases,
  scheduleViolations,
} from "../../support/queue-history.ts";
import { installChart, optedInNamespace, rolledOut } from "../installed.ts";
import {
  kubectl,
  kubectlAside,
  openedRig,
  read,
  readAside,
  systemNamespace,
} from "../pod-cluster.ts";
import { deleteByForce, killPod, signalSidecar } from "../pod-faults.ts";
import type { PodObject } from "../pod-object.ts";
import { asksDeployment, Producers, worker } from "../producers.ts";
import { apply, applyPrograms, podTemplate, programPod } from "../program-pods.ts";
import { applyRoute, ends } from "../route.ts";

const namespace = "replicated";
const maxRunning = 6;
const rate = { perSecond: 15, burst: 5 };
const slotsPerWorker = 5;
const workers = ["does-0", "does-1"];
const producers = new Producers(namespace);
const waiting = { timeoutMs: 180_000, intervalMs: 500 };

/** The node without the API server. */
let farNode = "";
/** What the programs have printed. The same line may be read several times. */
const lines = new Set<string>();
const followers = new Map<string, Promise<unknown>>();

function producerDeployment(): object {
  const { metadata, spec } = podTemplate({ run: ["steady-producer.ts"], labels: ends.asks });
  const selector = { matchLabels: ends.asks };
  const spread = {
    maxSkew: 1,
    topologyKey: "kubernetes.io/hostname",
    whenUnsatisfiable: "DoNotSchedule",
    labelSelector: selector,
    matchLabelKeys: ["pod-template-hash"],
  };
  const template = { metadata, spec: { ...spec, topologySpreadConstraints: [spread] } };
  const head = { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: "asks" } };
  return { ...head, spec: { replicas: 3, selector, template } };
}

beforeAll(() => {
  const { controlNode } = openedRig();
  const nodes = kubectl(["get", "nodes", "-o", "jsonpath={.items[*].metadata.name}"]).split(" ");
  farNode = nodes.find((it) => it !== controlNode) ?? "";
  installChart();
});

function startCampaign(): void {
  optedInNamespace(namespace);
  applyPrograms(namespace);
  const demand = {
    // The example's `maxRuntime` would end leases that the default duration keeps.
    lease: {},
    retention: { maxJobs: 100_000, maxAge: "24h" },
    maxRunning: { demand: maxRunning },
    rateLimit: { demand: rate },
    schedules: [{ name: "minute", cron: "* * * * *", request: '{"name":"schedule"}' }],
  };
  applyRoute(namespace, demand, { concurrency: slotsPerWorker });
  const program = {
    run: ["steady-worker.ts"],
    labels: ends.does,
    env: { SLOTS: `${slotsPerWorker}` },
  };
  const pods = workers.map((name, at) =>
    programPod(name, { ...program, node: at === 0 ? openedRig().controlNode : farNode }),
  );
  apply(namespace, [producerDeployment(), ...pods]);
}

afterAll(async () => {
  kubectl(["delete", "namespace", namespace, "--wait=false", "--ignore-not-found"]);
  await Promise.all(followers.values());
});

async function readLog(pod: string, ...flags: readonly string[]): Promise<string[]> {
  const args = ["-n", namespace, "logs", pod, "-c", "app-0", ...flags];
  const text = await kubectlAside(args, { mayFail: flags.length > 0, timeoutMs: 3_600_000 });
  const printed = text.split("\n").filter((line) => /^\{.*\}$/.test(line));
  for (const line of printed) lines.add(line);
  return printed;
}

async function readStatus(of = namespace): Promise<Partial<DemandStatus>> {
  const demand = await readAside<{ status?: DemandStatus }>(["-n", of, "demand", "asks"]);
  return demand.status ?? {};
}

interface Settled {
  readonly term: StoredTerm;
  /** The node of each producer, by its name. */
  readonly nodes: ReadonlyMap<string, string>;
}

/** A new pod may be the next victim, so it must have added by then, and its log must be read. */
async function expectRecentAdd(pod: string): Promise<void> {
  const recentMs = Date.now() - 2_000;
  // Its log ends with the pod, so it is followed. A lost node may break that stream.
  if (!followers.has(pod)) followers.set(pod, readLog(pod, "--follow"));
  const { adds } = historyOf((await readLog(pod)).map((it) => JSON.parse(it) as HistoryLine));
  const isAdding = adds.some(({ id, atMs }) => id !== undefined && atMs >= recentMs);
  expect(isAdding, `a recent add of ${pod}`).toBe(true);
}

/** Waits until three producers add, and two of them keep the queue in a later term. */
async function redundant(afterTerm: number): Promise<Settled> {
  const probe = async (): Promise<Settled> => {
    const { term, conditions = [] } = await readStatus();
    expect(conditions.find(({ type }) => type === "Redundant")).toMatchObject({ status: "True" });
    const selected = ["-n", namespace, "pods", "-l", `app=${ends.asks.app}`];
    const { items } = await readAside<{ items: readonly PodObject[] }>(selected);
    const nodes = new Map(items.map(({ metadata, spec }) => [metadata.name, spec.nodeName]));
    // The condition is written a moment after the term, so it may still be about the last one.
    const places = [term?.primary, term?.backup].flatMap((it) => nodes.get(it?.pod ?? "") ?? []);
    expect(new Set(places).size, "the nodes of primary and backup").toBe(2);
    if (term === undefined || term.number <= afterTerm) expect.fail("the term is the old one");
    expect([nodes.size, producers.pods().length]).toEqual([3, 3]);
    await Promise.all([...nodes.keys()].map(expectRecentAdd));
    return { term, nodes };
  };
  return await eventually(probe, { ...waiting, what: "a redundant queue" });
}

/** Causes a fault. @returns what it did, and the pods whose adds cannot succeed meanwhile. */
type Fault = (before: Settled, round: number) => Promise<{ how: string; victims: string[] }>;

const rollOut: Fault = async () => {
  kubectl(["-n", namespace, "rollout", "restart", "deployment/asks"]);
  await kubectlAside(["-n", namespace, "rollout", "status", "deployment/asks"], waiting);
  return { how: "rollout", victims: [] };
};

/** Without the SIGKILL, the sidecar runs on for a moment after its pod is gone. */
const deleteMember: Fault = ({ term }, round) => {
  const role = round % 2 === 0 ? "primary" : "backup";
  const isKilled = round % 4 < 2;
  const name = term[role]?.pod ?? "";
  (isKilled ? killPod : deleteByForce)({ namespace, name });
  const how = `${role} ${isKilled ? "killed and " : ""}deleted by force`;
  return Promise.resolve({ how, victims: [name] });
};

/** In this round of lost nodes, the leading operator is lost too. */
const leaderRound = 2;

/** The node comes back either with its sidecars, which is the harder case, or without them. */
const loseNode: Fault = async ({ term, nodes }, round) => {
  const victims = [...nodes.keys()].filter((pod) => nodes.get(pod) === farNode);
  const [survivor = ""] = [...nodes.keys()].filter((pod) => !victims.includes(pod));
  const isKilled = round % 4 < 2;
  openedRig().cutNode(farNode);
  try {
    const [id = ""] = await eventually(async () => {
      const ids = await producers.add(survivor, 1);
      return ids.length === 1 && ids;
    }, waiting);
    // The job waits behind the others, so the lost worker's leases have time to end.
    const isDone = () => producers.look(survivor, [id])["done"] === 1;
    await eventually(isDone, { ...waiting, intervalMs: 2_000, what: "work without the node" });
    if (isKilled) for (const name of victims) signalSidecar({ namespace, name }, "SIGKILL");
  } finally {
    openedRig().joinNode(farNode);
  }
  await kubectlAside(["wait", "node", farNode, "--for=condition=Ready", "--timeout=100s"]);
  const role = victims.includes(term.primary.pod) ? "primary" : "backup";
  const leader = round === leaderRound ? " and of the leading operator" : "";
  return { how: `node of the ${role}${leader} ${isKilled ? "lost" : "cut off"}`, victims };
};

/** Only the far node can be lost. In every other round the primary is moved there first. */
async function placePrimary(before: Settled, round: number): Promise<Settled> {
  const { term, nodes } = before;
  if (round % 2 === 1 || nodes.get(term.primary.pod) === farNode) return before;
  await kubectlAside(["-n", namespace, "delete", "pod", term.primary.pod]);
  return await redundant(term.number);
}

/** Replaces operator pods until each node has one, and the leader is on this node. */
async function placeLeader(node: string): Promise<void> {
  const own = ["-n", systemNamespace];
  const probe = async (): Promise<boolean> => {
    await kubectlAside([...own, "rollout", "status", "deployment/spillway-operator"], waiting);
    const selected = [...own, "pods", "-l", "app.kubernetes.io/component=operator"];
    const { items } = await readAside<{ items: readonly PodObject[] }>(selected);
    const lease = [...own, "get", "lease", "spillway-operator"];
    const holder = await kubectlAside([...lease, "-o", "jsonpath={.spec.holderIdentity}"]);
    const leader = items.find(({ status }) => holder.startsWith(`${status.podIP}:`));
    if (leader === undefined || items.length !== 2) return false;
    const there = items.filter(({ spec }) => spec.nodeName === node);
    if (there.length === 1 && there[0] === leader) return true;
    await kubectlAside([...own, "delete", "pod", leader.metadata.name]);
    return false;
  };
  await eventually(probe, { ...waiting, intervalMs: 2_000, what: `a leader on ${node}` });
}

/** The faults in their order, each with its round: how many of its kind came before. */
const campaign = Array.from({ length: 10 }, (_, step) => [
  { fault: rollOut, round: step },
  ...(step % 2 === 0 ? [{ fault: deleteMember, round: step / 2 }] : []),
  ...(step % 3 === 2 ? [{ fault: loseNode, round: (step - 2) / 3 }] : []),
]).flat();

interface Period extends Awaited<ReturnType<Fault>> {
  readonly fromMs: number;
  readonly untilMs: number;
}

async function readHistory(pods: Iterable<string>): Promise<History> {
  await Promise.all([...pods].map((pod) => readLog(pod)));
  return historyOf([...lines].map((it) => JSON.parse(it) as HistoryLine));
}

/** Prints the longest add and the refused ones, for each kind of fault. */
function printAdds({ adds }: History, periods: readonly Period[]): void {
  for (const [how, ofKind] of Map.groupBy(periods, (it) => it.how)) {
    // An add that is pending when the next fault begins belongs to that one.
    const during = adds.filter(({ pod, atMs, tookMs }) => {
      const endMs = atMs + tookMs;
      return ofKind.some(
        (it) => endMs >= it.fromMs && endMs <= it.untilMs && !it.victims.includes(pod),
      );
    });
    const longestMs = during.reduce((most, { tookMs }) => Math.max(most, tookMs), 0);
    const codes = Map.groupBy(
      during.flatMap(({ code }) => code ?? []),
      (it) => it,
    );
    const refused =
      [...codes].map(([code, { length }]) => `${length} ${code}`).join(", ") || "none";
    const figures = `${during.length} adds, longest ${longestMs} ms, refused: ${refused}`;
    process.stdout.write(`${ofKind.length} × ${how}: ${figures}\n`);
  }
}

/** A limit that was never reached would prove nothing, so that fails too. */
function expectPromises(history: History): void {
  expect(keysWithTwoJobIds(history)).toEqual([]);
  expect(jobsOutOfOrder(history)).toEqual([]);
  expect(overlappingLeases(history, maxRunning)).toEqual([]);
  expect(maxConcurrentLeases(history.leases), "the most leases at once").toBe(maxRunning);
  const limit = { ...rate, slots: workers.length * slotsPerWorker };
  expect(excessGrants(history, limit)).toEqual([]);
  const lower = { ...limit, perSecond: 0.75 * rate.perSecond };
  expect(excessGrants(history, lower), "grants above 3/4 of the rate").not.toEqual([]);
}

describe("without standbys", () => {
  const small = "replicated-stops";
  const pods = new Producers(small);
  const run = (...args: string[]) => kubectlAside(["-n", small, ...args], waiting);
  const jobs = 300;
  let ids: readonly string[] = [];

  /** Prints the time until this many producers are left. */
  async function stop(how: string, left: number, ...command: string[]): Promise<void> {
    const fromMs = Date.now();
    await run(...command);
    const names = ["-l", `app=${ends.asks.app}`, "-o", "jsonpath={.items[*].metadata.uid}"];
    const count = async () => (await run("get", "pods", ...names)).match(/\S+/g)?.length ?? 0;
    await eventually(async () => (await count()) === left, { ...waiting, intervalMs: 200 });
    process.stdout.write(`${how}: ${Date.now() - fromMs} ms\n`);
  }

  async function expectJobs(state: string): Promise<void> {
    const probe = () => {
      expect(pods.look(pods.pod(), ids)).toEqual({ [state]: jobs });
      return true;
    };
    await eventually(probe, { ...waiting, what: `jobs that are ${state}` });
  }

  const warnings = () =>
    run("get", "events", "-o", "name", "--field-selector=type=Warning,involvedObject.kind=Demand");

  /** The outcomes are state, so interim pods keep the queue. */
  async function expectInterimPods(warned: string): Promise<void> {
    const isHeld = async () => {
      const { term } = await readStatus(small);
      return [term?.primary, term?.backup].every((it) => it?.pod.startsWith("spillway-interim-"));
    };
    await eventually(isHeld, { ...waiting, what: "a term of interim pods" });
    expect((await readStatus(small)).losses).toBeUndefined();
    expect(await warnings(), await run("get", "events")).toBe(warned);
  }

  beforeAll(async () => {
    optedInNamespace(small);
    applyPrograms(small);
    // A standby would keep the queue itself. test/pods/ordinary-day has that case.
    applyRoute(small, { desiredProviders: 1, queue: { standbys: false } });
    apply(small, [asksDeployment(2)]);
    rolledOut(small, ["asks"]);
    await eventually(async () => (await readStatus(small)).term?.backup !== undefined, waiting);
    ids = await pods.add(pods.pod(), jobs);
  });

  afterAll(() => void kubectl(["delete", "namespace", small, "--wait=false"]));

  test("a scale-in from two pods to one loses nothing", async () => {
    await stop("a scale-in from two pods to one", 1, "scale", "deployment/asks", "--replicas=1");
    await expectJobs("ready");
  });

  test("a Deployment with one replica survives a rollout, and the deletion of its pod", async () => {
    await run("rollout", "restart", "deployment/asks");
    await stop("a rollout of one replica", 1, "rollout", "status", "deployment/asks");
    await expectJobs("ready");
    await stop("the deletion of the only pod", 1, "delete", "pod", pods.pod());
    await expectJobs("ready");
  });

  test("a producer that scales to zero with its jobs done causes no warning", async () => {
    apply(small, [worker("does", 1)]);
    await expectJobs("done");
    const warned = await warnings();
    await stop("the end of the last pod", 0, "scale", "deployment/asks", "--replicas=0");
    await expectInterimPods(warned);
  });

  test("a Kubernetes Job that is the only producer adds 300 jobs and gets their results", async () => {
    const warned = await warnings();
    const { term } = await readStatus(small);
    const program = { run: ["jobs.ts", "finish", String(jobs)], labels: ends.asks };
    const spec = { backoffLimit: 0, template: podTemplate({ ...program, restartPolicy: "Never" }) };
    const fromMs = Date.now();
    apply(small, [{ apiVersion: "batch/v1", kind: "Job", metadata: { name: "once" }, spec }]);
    await run("wait", "job/once", "--for=condition=Complete", "--timeout=170s");
    process.stdout.write(`a Kubernetes Job with ${jobs} jobs: ${Date.now() - fromMs} ms\n`);
    expect(JSON.parse(await run("logs", "job/once", "-c", "app-0"))).toEqual({ done: jobs });
    await expectInterimPods(warned);
    expect((await readStatus(small)).term?.queueId).toBe(term?.queueId);
  });
});

test("the default queue keeps its promises through rollouts, forced deletions and lost nodes", {
  timeout: 1_500_000,
}, async () => {
  startCampaign();
  let settled = await redundant(0);
  const { queueId } = settled.term;
  const periods: Period[] = [];
  for (const { fault, round } of campaign) {
    if (fault === loseNode) {
      await placeLeader(round === leaderRound ? farNode : openedRig().controlNode);
      settled = await placePrimary(await redundant(0), round);
    }
    // The producers stay below the limits. This backlog makes the queue work at them.
    if (round % 3 === 0) await producers.add(settled.term.primary.pod, 100);
    const fromMs = Date.now();
    const { how, victims } = await fault(settled, round);
    settled = await redundant(settled.term.number);
    periods.push({ how, victims, fromMs, untilMs: Date.now() });
    process.stdout.write(`${how}: term ${settled.term.number} after ${Date.now() - fromMs} ms\n`);
    expect(settled.term.queueId, "the queue was lost").toBe(queueId);
    if (fault !== loseNode) continue;
    // A new stream replaces any that the lost node has broken.
    for (const pod of settled.nodes.keys()) {
      followers.set(pod, Promise.all([followers.get(pod), readLog(pod, "--follow")]));
    }
  }
  // The producers go on, so later adds are left out.
  const { adds } = await readHistory(settled.nodes.keys());
  const pods = [...settled.nodes.keys(), ...workers];
  const history = await eventually(
    async () => {
      const read = { ...(await readHistory(pods)), adds };
      expect(lostJobs(read).slice(0, 10)).toEqual([]);
      expect(scheduleViolations(read, Date.now())).toEqual([]);
      return read;
    },
    { ...waiting, intervalMs: 3_000, what: "the work on all jobs" },
  );
  printAdds(history, periods);
  const stayed = (await readLog(workers[0] ?? "")).map((it) => JSON.parse(it) as HistoryLine);
  const interrupted = historyOf(stayed).leases.filter(({ isWorked }) => !isWorked).length;
  process.stdout.write(`the worker whose node was never lost has lost ${interrupted} leases\n`);
  const ids = [...new Set(adds.flatMap(({ id }) => id ?? []))];
  const work = `${history.leases.length} leases, at most ${maxConcurrentLeases(history.leases)} at once`;
  process.stdout.write(`${ids.length} jobs, ${work}\n`);
  expectPromises(history);
  await eventually(() => {
    expect(producers.look(producers.pod(), ids)).toEqual({ done: ids.length });
    return true;
  }, waiting);
  for (const pod of followers.keys()) {
    expect(
      adds.some((it) => it.pod === pod && it.id !== undefined),
      `adds of ${pod}`,
    ).toBe(true);
  }
  const { items } = read<{ items: readonly { reason: string }[] }>(["-n", namespace, "events"]);
  expect(items.map(({ reason }) => reason)).toContain("Failover");
  expect((await readStatus()).losses).toBeUndefined();
});
