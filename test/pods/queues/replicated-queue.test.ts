/**
 * Three producers and two workers use one replicated queue with keys, limits and a schedule. Each
 * round has a rollout, a forced deletion and a lost node, each begun when `Redundant` is True.
 * `ROUNDS=10` is the whole campaign. One round is the default.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { DemandStatus, StoredTerm } from "../../../resources/index.ts";
import { eventually } from "../../support/eventually.ts";
import {
  excessGrants,
  type History,
  type HistoryLine,
  historyOf,
  itemsOutOfOrder,
  keysWithTwoTickets,
  lostItems,
  maxConcurrentLeases,
  overlappingLeases,
  scheduleViolations,
} from "../../support/queue-history.ts";
import { installChart, optedInNamespace } from "../installed.ts";
import { kubectl, kubectlAside, openedRig, read, readAside } from "../pod-cluster.ts";
import { deleteByForce, killPod, signalSidecar } from "../pod-faults.ts";
import type { PodObject } from "../pod-object.ts";
import { Producers } from "../producers.ts";
import { apply, applyPrograms, podTemplate, programPod } from "../program-pods.ts";
import { applyRoute, ends } from "../route.ts";

const rounds = Number(process.env["ROUNDS"] ?? 1);
const namespace = "replicated";
const maxRunning = 6;
const rate = { perSecond: 15, burst: 5 };
const slotsPerWorker = 5;
const workers = ["does-0", "does-1"];
const producers = new Producers(namespace);
const waiting = { timeoutMs: 180_000, intervalMs: 500 };

/** The node without the API server and the operator. */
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
  installChart([`operator.nodeSelector.kubernetes\\.io/hostname=${controlNode}`]);
  optedInNamespace(namespace);
  applyPrograms(namespace);
  const demand = {
    queue: { durability: "Replicated" },
    lease: { duration: "5s" },
    retention: { maxItems: 100_000, maxAge: "24h" },
    maxRunning: { demand: maxRunning },
    rateLimit: { demand: rate },
    schedules: [{ name: "minute", cron: "* * * * *", request: '{"name":"schedule"}' }],
  };
  applyRoute(namespace, demand, { concurrency: slotsPerWorker });
  const worker = {
    run: ["steady-worker.ts"],
    labels: ends.does,
    env: { SLOTS: `${slotsPerWorker}` },
  };
  const pods = workers.map((name, at) =>
    programPod(name, { ...worker, node: at === 0 ? controlNode : farNode }),
  );
  apply(namespace, [producerDeployment(), ...pods]);
});

afterAll(async () => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
  await Promise.all(followers.values());
});

async function readLog(pod: string, ...flags: readonly string[]): Promise<string[]> {
  const args = ["-n", namespace, "logs", pod, "-c", "app-0", ...flags];
  const text = await kubectlAside(args, { mayFail: flags.length > 0, timeoutMs: 3_600_000 });
  const printed = text.split("\n").filter((line) => /^\{.*\}$/.test(line));
  for (const line of printed) lines.add(line);
  return printed;
}

async function readStatus(): Promise<Partial<DemandStatus>> {
  const demand = await readAside<{ status?: DemandStatus }>(["-n", namespace, "demand", "asks"]);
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
  const isAdding = adds.some(({ ticket, atMs }) => ticket !== undefined && atMs >= recentMs);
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

/** The node comes back either with its sidecars, which is the harder case, or without them. */
const loseNode: Fault = async ({ term, nodes }, round) => {
  const victims = [...nodes.keys()].filter((pod) => nodes.get(pod) === farNode);
  const [survivor = ""] = [...nodes.keys()].filter((pod) => !victims.includes(pod));
  const isKilled = round % 4 < 2;
  openedRig().cutNode(farNode);
  try {
    const [ticket = ""] = await eventually(async () => {
      const tickets = await producers.add(survivor, 1);
      return tickets.length === 1 && tickets;
    }, waiting);
    // The item waits behind the others, so the lost worker's leases have time to end.
    const isDone = () => producers.look(survivor, [ticket])["done"] === 1;
    await eventually(isDone, { ...waiting, intervalMs: 2_000, what: "work without the node" });
    if (isKilled) for (const name of victims) signalSidecar({ namespace, name }, "SIGKILL");
  } finally {
    openedRig().joinNode(farNode);
  }
  await kubectlAside(["wait", "node", farNode, "--for=condition=Ready", "--timeout=100s"]);
  const role = victims.includes(term.primary.pod) ? "primary" : "backup";
  return { how: `node of the ${role} ${isKilled ? "lost" : "cut off"}`, victims };
};

/** Only the far node can be lost. In every other round the primary is moved there first. */
async function placePrimary(before: Settled, round: number): Promise<Settled> {
  const { term, nodes } = before;
  if (round % 2 === 1 || nodes.get(term.primary.pod) === farNode) return before;
  await kubectlAside(["-n", namespace, "delete", "pod", term.primary.pod]);
  return await redundant(term.number);
}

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
  expect(keysWithTwoTickets(history)).toEqual([]);
  expect(itemsOutOfOrder(history)).toEqual([]);
  expect(overlappingLeases(history, maxRunning)).toEqual([]);
  expect(maxConcurrentLeases(history.leases), "the most leases at once").toBe(maxRunning);
  const limit = { ...rate, slots: workers.length * slotsPerWorker };
  expect(excessGrants(history, limit)).toEqual([]);
  const lower = { ...limit, perSecond: 0.75 * rate.perSecond };
  expect(excessGrants(history, lower), "grants above 3/4 of the rate").not.toEqual([]);
}

test("a replicated queue keeps its promises through rollouts, forced deletions and lost nodes", {
  timeout: 300_000 + rounds * 600_000,
}, async () => {
  let settled = await redundant(0);
  const { queueId } = settled.term;
  const periods: Period[] = [];
  for (let round = 0; round < rounds; round += 1) {
    // The producers stay below the limits. This backlog makes the queue work at them.
    await producers.add(settled.term.primary.pod, 100);
    for (const fault of [rollOut, deleteMember, loseNode]) {
      if (fault === loseNode) settled = await placePrimary(settled, round);
      const fromMs = Date.now();
      const { how, victims } = await fault(settled, round);
      settled = await redundant(settled.term.number);
      periods.push({ how, victims, fromMs, untilMs: Date.now() });
      const after = `term ${settled.term.number} after ${Date.now() - fromMs} ms`;
      process.stdout.write(`round ${round + 1}, ${how}: ${after}\n`);
      expect(settled.term.queueId, "the queue was lost").toBe(queueId);
    }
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
      expect([...lostItems(read).slice(0, 10), ...scheduleViolations(read)]).toEqual([]);
      return read;
    },
    { ...waiting, intervalMs: 3_000, what: "the work on all items" },
  );
  printAdds(history, periods);
  const tickets = [...new Set(adds.flatMap(({ ticket }) => ticket ?? []))];
  const { added, skipped } = history.schedule.at(-1) ?? {};
  const work = `${history.leases.length} leases, at most ${maxConcurrentLeases(history.leases)} at once`;
  process.stdout.write(
    `${tickets.length} items, ${work}; schedule: ${added} added, ${skipped} skipped\n`,
  );
  expectPromises(history);
  await eventually(() => {
    expect(producers.look(producers.pod(), tickets)).toEqual({ done: tickets.length });
    return true;
  }, waiting);
  for (const pod of followers.keys()) {
    expect(
      adds.some((it) => it.pod === pod && it.ticket !== undefined),
      `adds of ${pod}`,
    ).toBe(true);
  }
  const { items } = read<{ items: readonly { reason: string }[] }>(["-n", namespace, "events"]);
  expect(items.map(({ reason }) => reason)).toContain("Failover");
  expect((await readStatus()).losses).toBeUndefined();
});
