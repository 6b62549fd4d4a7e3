/**
 * The CA is replaced by the commands of docs/operations/upgrade.md, while programs write sessions
 * and add jobs. One namespace has its sessions in memory, and the other on disks. The tests are one
 * story.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Condition, DemandStatus } from "../../../resources/index.ts";
import { commandsUnder } from "../../chart/helm/page-commands.ts";
import { eventually } from "../../support/eventually.ts";
import { top } from "../../tidy/tree.ts";
import { installChart, optedInNamespace, removeResources } from "../installed.ts";
import { kubectl, kubectlAside, openedRig, readAside, shellEnvironment } from "../pod-cluster.ts";
import { Producers } from "../producers.ts";
import { apply, applyPrograms, podTemplate, type ProgramPod } from "../program-pods.ts";
import { applyRoute, ends } from "../route.ts";
import { runAside } from "../run-program.ts";
import { SharedTier } from "../shared-tier.ts";

/** The page names the first one. */
const namespaces = ["shop", "shop-disks"] as const;
const [inMemory, onDisks] = namespaces;
const waiting = { timeoutMs: 240_000, intervalMs: 2_000 };
const commands = commandsUnder("docs/operations/upgrade.md", "The certificate authority");
const checkAt = commands.indexOf("npx --no -- spillway check");
const sessions = { from: 1_000, to: 1_050 };

const tierIn = (namespace: string) => new SharedTier(namespace, "sessions");
const webIn = (namespace: string) => new Producers(namespace).pod();

function shell(command: string, mayFail = false): Promise<string> {
  const npx = `npx() { shift 3; "${process.execPath}" "${top}/dist/cli/main.js" "$@"; }`;
  const options = { env: shellEnvironment(), timeoutMs: 180_000, mayFail };
  return runAside("bash", ["-c", `${npx}; ${command}`], options);
}

function deployment(name: keyof typeof ends, pod: ProgramPod): object {
  const labels = { ...ends[name], ...pod.labels };
  const annotations = { "spillway.dev/cpu-request": "10m" };
  const template = podTemplate({
    ...pod,
    labels,
    annotations,
    graceSeconds: 5,
    memoryLimit: "512Mi",
  });
  const spec = { selector: { matchLabels: ends[name] }, template };
  return { apiVersion: "apps/v1", kind: "Deployment", metadata: { name }, spec };
}

const worker = deployment("does", { run: ["steady-worker.ts"], env: { SLOTS: "16" } });

async function statusOf(namespace: string, resource: string): Promise<DemandStatus> {
  return (await readAside<{ status: DemandStatus }>(["-n", namespace, resource])).status;
}

async function conditionOf(namespace: string, resource: string, type: Condition["type"]) {
  return (await statusOf(namespace, resource)).conditions.find((it) => it.type === type);
}

async function redundantQueue(namespace: string): Promise<void> {
  const probe = async () => (await conditionOf(namespace, "demand/asks", "Redundant"))?.reason;
  const withBackup: unknown[] = ["AsExpected", "BackupOnSameNode"];
  await eventually(async () => withBackup.includes(await probe()), {
    ...waiting,
    what: "a backup",
  });
}

/** A write that is repeated after a failure may have taken effect, so either status will do. */
async function write(namespace: string, range: typeof sessions): Promise<void> {
  const probe = async () => {
    const statuses = await tierIn(namespace).statuses(webIn(namespace), {
      verb: "write",
      ...range,
    });
    expect((statuses[201] ?? 0) + (statuses[204] ?? 0)).toBe(range.to - range.from);
    return true;
  };
  await eventually(probe, { ...waiting, what: `writes in ${namespace}` });
}

function podUids(): Promise<string> {
  const uids = "jsonpath={.items[*].metadata.uid}";
  return kubectlAside(["get", "pods", "-A", "-l", "spillway.dev/injected", "-o", uids]);
}

beforeAll(async () => {
  installChart();
  removeResources();
  openedRig().addDisks(6);
  const pods = { resources: { requests: { cpu: "10m", memory: "96Mi" } } };
  for (const namespace of namespaces) {
    const storage = namespace === onDisks ? "256Mi" : undefined;
    optedInNamespace(namespace);
    applyPrograms(namespace);
    applyRoute(namespace, { desiredProviders: 1 }, { concurrency: 16 });
    const tier = tierIn(namespace);
    if (namespace === inMemory) tier.relay = { replicas: 1 };
    tier.apply({ pods, ...(storage && { aging: { storage } }) });
    const run = namespace === inMemory ? ["steady-producer.ts"] : ["facts.ts", "stay"];
    apply(namespace, [deployment("asks", { run, labels: { tier: "all" } }), worker]);
  }
  for (const namespace of namespaces) {
    await tierIn(namespace).ready();
    await redundantQueue(namespace);
    await shell(`kubectl rollout status deployment -n ${namespace}`);
    await write(namespace, sessions);
  }
}, 600_000);

afterAll(() => void kubectl(["delete", "namespace", ...namespaces, "--wait=false"]));

test("after the CA is replaced, old pods go on, and check says what replacing them loses", async () => {
  const before = await podUids();
  const load = { verb: "write", to: 100, perSecond: 10 } as const;
  const writer = await tierIn(inMemory).begin(webIn(inMemory), load);
  for (const command of commands.slice(0, checkAt)) await shell(command);
  const named = [
    ` delete pod -n ${inMemory} -l spillway.dev/relief=sessions`,
    ` rollout restart deployment/asks -n ${inMemory}`,
  ];
  const report = await eventually(async () => {
    const text = await shell(commands[checkAt] ?? "", true);
    for (const command of named) expect(text).toContain(command);
    return text;
  }, waiting);
  const lineOf = (namespace: string) =>
    new RegExp(`resources of ${namespace} .*`).exec(report)?.[0];
  expect(lineOf(inMemory)).toMatch(/sessions are lost/);
  expect(lineOf(onDisks)).not.toMatch(/sessions are lost/);
  const ready = await conditionOf(inMemory, "tier/sessions", "Ready");
  expect(ready).toMatchObject({ status: "False", reason: "AuthorityReplaced" });
  expect(await podUids()).toBe(before);
  expect((await writer.end()).lastGoodAtMs).toBeGreaterThan(
    Date.parse(ready?.lastTransitionTime ?? ""),
  );
});

test("the page's commands end with everything working", { timeout: 600_000 }, async () => {
  const before = (await podUids()).split(" ");
  // This load ends with its pod.
  await tierIn(inMemory).begin(webIn(inMemory), { verb: "write", to: 100, perSecond: 10 });
  for (const command of commands.slice(checkAt + 1)) {
    await shell(command);
    if (command.includes(`-n ${inMemory}`)) await shell(command.replace(inMemory, onDisks));
  }
  const isReplaced = async () => (await podUids()).split(" ").every((it) => !before.includes(it));
  await eventually(isReplaced, { ...waiting, what: "the end of all old pods" });
  await eventually(() => shell(commands[checkAt] ?? ""), waiting);
  for (const namespace of namespaces) {
    await write(namespace, { from: 500, to: 510 });
    const tier = tierIn(namespace);
    const web = webIn(namespace);
    const found = await tier.statuses(web, { verb: "read", ...sessions });
    expect(found).toEqual(namespace === onDisks ? { 200: 50 } : { 404: 50 });
    const finish = `kubectl exec -n ${namespace} ${web} -c app-0 -- node /programs/jobs.ts finish 3`;
    const isDone = async () => JSON.parse(await shell(finish)).done === 3;
    await eventually(isDone, { ...waiting, what: `new jobs in ${namespace}` });
    const strategies = "jsonpath={.items[*].spec.updateStrategy.type}";
    expect(kubectl(["get", "sts", "-n", namespace, "-o", strategies])).not.toContain("OnDelete");
  }
});

test("the loss of the queue in memory is reported", async () => {
  expect((await statusOf(inMemory, "demand/asks")).losses).toHaveLength(1);
});
