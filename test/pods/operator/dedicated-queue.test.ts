/** A queue in dedicated pods, with and without storage. The tests of each are one story. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { DemandStatus, StoredTerm } from "../../../resources/index.ts";
import { eventually } from "../../support/eventually.ts";
import { installChart, optedInNamespace } from "../installed.ts";
import { kubectl, kubectlAside, openedRig, readAside } from "../pod-cluster.ts";
import { signalSidecar } from "../pod-faults.ts";
import { asksDeployment, Producers, worker } from "../producers.ts";
import { apply, applyPrograms, podTemplate } from "../program-pods.ts";
import { applyRoute, ends, send } from "../route.ts";

const waiting = { timeoutMs: 240_000, intervalMs: 1_000 };
const jobs = 1_000;

function cronJob(): object {
  const run = ["jobs.ts", "add", String(jobs)];
  const template = podTemplate({ run, labels: ends.asks, restartPolicy: "Never" });
  const jobTemplate = { spec: { backoffLimit: 0, template } };
  const spec = { schedule: "* * * * *", concurrencyPolicy: "Forbid", jobTemplate };
  return { apiVersion: "batch/v1", kind: "CronJob", metadata: { name: "nightly" }, spec };
}

// The operator and the producer stay on the control node, because the other node will be lost.
beforeAll(() => {
  installChart([`operator.nodeSelector.kubernetes\\.io/hostname=${openedRig().controlNode}`]);
});

describe.each([
  { namespace: "dedicated", kind: "deployment", storage: undefined },
  { namespace: "dedicated-disks", kind: "statefulset", storage: "256Mi" },
])("dedicated pods in a $kind", ({ namespace, kind, storage }) => {
  const producers = new Producers(namespace);
  const run = (...args: string[]) => kubectlAside(["-n", namespace, ...args], waiting);
  const ids: string[] = [];
  let term: StoredTerm;

  const readStatus = async (): Promise<Partial<DemandStatus>> =>
    (await readAside<{ status?: DemandStatus }>(["-n", namespace, "demand", "asks"])).status ?? {};

  async function expectConditions(expected: Record<string, string>): Promise<void> {
    const { conditions = [] } = await readStatus();
    const found = Object.fromEntries(conditions.map(({ type, status }) => [type, status]));
    expect(found, JSON.stringify(conditions)).toMatchObject(expected);
  }

  /** Waits for a term of the two dedicated pods that run now, and checks that nothing was lost. */
  async function redundant(): Promise<void> {
    const before: StoredTerm | undefined = term;
    const probe = async (): Promise<StoredTerm | undefined> => {
      const uids = "jsonpath={.items[*].metadata.uid}";
      const pods = await run("get", "pods", "-l", "spillway.dev/queue=asks", "-o", uids);
      const { term: now } = await readStatus();
      expect([now?.primary.uid, now?.backup?.uid].sort()).toEqual(pods.split(" ").sort());
      await expectConditions({ Redundant: "True" });
      return now;
    };
    term = await eventually(probe, { ...waiting, what: "a redundant queue" });
    expect(term.queueId, "the queue was lost").toBe((before ?? term).queueId);
    expect((await readStatus()).losses).toBeUndefined();
  }

  beforeAll(async () => {
    if (storage !== undefined) openedRig().addDisks(2);
    optedInNamespace(namespace);
    applyPrograms(namespace);
    const pods = { resources: { requests: { cpu: "10m", memory: "96Mi" } } };
    const queue = { dedicated: { storage, pods } };
    applyRoute(namespace, { queue, desiredProviders: 1 });
    await redundant();
  });

  afterAll(() => void kubectl(["delete", "namespace", namespace, "--wait=false"]));

  test("a CronJob adds 1,000 jobs and completes, and its pod never hosts the queue", async () => {
    apply(namespace, [cronJob()]);
    const firstJob = async () => (await run("get", "jobs", "-o", "name")).split("\n")[0] || false;
    const job = await eventually(firstJob, { ...waiting, what: "a Job" });
    await run("patch", "cronjob", "nightly", "-p", '{"spec":{"suspend":true}}');
    await run("wait", job, "--for=condition=Complete", "--timeout=200s");
    ids.push(...(await run("logs", job, "-c", "app-0")).trim().split("\n"));
    expect(new Set(ids).size).toBe(jobs);
    await run("delete", "cronjob", "nightly", "--cascade=foreground");
    expect(await readStatus()).toMatchObject({ term });
    // The command needs no producer.
    ids.push(send(namespace));
  });

  test("a rollout of the dedicated pods refuses no add", async () => {
    apply(namespace, [asksDeployment(1, 5, openedRig().controlNode)]);
    const producer = await eventually(() => producers.pod(), waiting);
    const before = term;
    await run("rollout", "restart", `${kind}/asks-queue`);
    let isOver = false;
    const rollout = run("rollout", "status", `${kind}/asks-queue`)
      .then(redundant)
      .finally(() => (isOver = true));
    for (let round = 0; round < 500 && !isOver; round += 1) {
      const added = await producers.add(producer, 2);
      expect(added).toHaveLength(2);
      ids.push(...added);
    }
    await rollout;
    const uids = [before, term].flatMap(({ primary, backup }) => [primary.uid, backup?.uid]);
    expect(new Set(uids).size).toBe(4);
    expect(await run("get", "events", "-o", "jsonpath={.items[*].reason}")).not.toContain(
      "Failover",
    );
  });

  test("a rollout leaves them on two nodes, and the loss of one loses no job", async () => {
    const names = "jsonpath={.items[*].spec.nodeName}";
    const nodes = await run("get", "pods", "-l", "spillway.dev/queue=asks", "-o", names);
    const rig = openedRig();
    const [farNode = "", ...others] = nodes.split(" ").filter((it) => it !== rig.controlNode);
    expect([farNode === "", others], nodes).toEqual([false, []]);
    const producer = producers.pod();
    rig.cutNode(farNode);
    try {
      const addOne = async () => (await producers.add(producer, 1))[0];
      ids.push(await eventually(addOne, { ...waiting, what: "an add without the node" }));
    } finally {
      rig.joinNode(farNode);
    }
    await run("wait", "node", farNode, "--for=condition=Ready", "--timeout=100s");
    await redundant();
  });

  if (storage !== undefined) {
    test("the queue recovers after both pods are killed and force-deleted", async () => {
      ids.push(...(await producers.add(producers.pod(), 50)));
      const names = ["asks-queue-0", "asks-queue-1"];
      for (const name of names) signalSidecar({ namespace, name }, "SIGKILL");
      await run("delete", "pod", ...names, "--wait=false", "--grace-period=0", "--force");
      await redundant();
    });
  }

  test("all jobs are done, and the Demand is healthy without any producer", async () => {
    apply(namespace, [worker("does", 0)]);
    const allDone = () => {
      expect(producers.look(producers.pod(), ids)).toEqual({ done: ids.length });
      return true;
    };
    await eventually(allDone, { ...waiting, intervalMs: 5_000, what: "the work on all jobs" });
    await run("delete", "deployment", "asks", "--cascade=foreground");
    const healthy = { Ready: "True", Redundant: "True", Degraded: "False" };
    await eventually(() => expectConditions(healthy).then(() => true), waiting);
  });
});
