/**
 * Injects faults into pods, nodes, the operator and the API server while uploads run. Every upload
 * must get its own thumbnail. If its connection breaks, it is retried with its idempotency key. The
 * campaign is small unless `CAMPAIGN=real` is set. A summary is printed at the end.
 */
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { allWell, deletePod, type ExamplePod, examplePods, type PodRole } from "../example-pods.ts";
import { campaign, type FaultRow, FaultTable } from "../fault-table.ts";
import { version } from "../images.ts";
import { chartArguments, installChart, installExample } from "../installed.ts";
import { MadeThumbnails } from "../thumbnail-counts.ts";
import {
  helmAside,
  kubectl,
  kubectlAside,
  openedRig,
  readAside,
  systemNamespace,
} from "../pod-cluster.ts";
import { type Fault, underLoad } from "../under-load.ts";
import { openWebEntry } from "../web-entry.ts";

const namespace = "faults";
const table = new FaultTable();
const random = new SeededRandom(1);
const secondTag = `${version}-again`;
const timeoutMs = 2 * campaign.awayMs + 600_000;

let url = "";
let made: MadeThumbnails;
let loads = 0;

beforeAll(async () => {
  installChart();
  installExample(namespace);
  url = await openWebEntry(namespace);
  made = new MadeThumbnails(namespace);
  await allWell(namespace, 60_000);
});

afterAll(async () => {
  await made.close();
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
  process.stdout.write(`${table.toString()}\n`);
});

/** Runs a fault under load and holds every upload to the promise. */
async function suffer(fault: Fault): Promise<FaultRow> {
  loads += 1;
  const row = await underLoad({ namespace, url, made, seed: loads }, fault);
  table.add(row);
  expect(row.losses).toEqual([]);
  expect(row.lost, "lost").toBe(0);
  expect(row.answered + row.retried, "each upload got its own thumbnail").toBe(row.sent);
  return row;
}

/** What ends in order loses no connection, and no work is done twice. */
function expectExactlyOnce(row: FaultRow): void {
  expect(row.breaks, "connections that broke").toEqual([]);
  expect(row.made, "thumbnails made, one for each upload").toBe(row.sent);
}

/** Waits until each Deployment has as many ready pods as before, whoever else is still going. */
async function replaced(victim: ExamplePod): Promise<void> {
  const options = { intervalMs: 500, what: `a pod for ${victim.name}` };
  await eventually(async () => {
    const ready = (await examplePods(namespace)).filter((it) => it.ready);
    const count = (role: PodRole): number => ready.filter((it) => it.role === role).length;
    const gone = ready.every(({ uid }) => uid !== victim.uid);
    return gone && count("web") >= 2 && count("worker") >= 3 && count("spillway-operator") >= 2;
  }, options);
}

/** Deletes pods one after the other: each role first once, then whom chance picks. */
async function deletePods(how: "graceful" | "forced"): Promise<number> {
  const roles: readonly PodRole[] = ["web", "worker", "spillway-operator"];
  for (let index = 0; index < campaign.kills; index += 1) {
    const role = roles[index];
    const pods = (await examplePods(namespace)).filter(({ ready }) => ready);
    const victim = random.pick(pods.filter((it) => role === undefined || it.role === role));
    await deletePod(victim, how);
    await replaced(victim);
  }
  return campaign.kills;
}

async function podOf(role: PodRole, on?: string): Promise<ExamplePod> {
  const pods = await examplePods(namespace);
  const found = pods.filter((it) => it.role === role && (on === undefined || it.node === on));
  return random.pick(found);
}

/** A node whose network may be cut: the API server is in another one. */
async function farNode(): Promise<string> {
  const { controlNode } = openedRig();
  const pods = await examplePods(namespace);
  return random.pick(pods.filter(({ node, role }) => node !== controlNode && role === "web")).node;
}

async function restart(where: string, deployments: readonly string[]): Promise<undefined> {
  const names = deployments.map((it) => `deployment/${it}`);
  await kubectlAside(["-n", where, "rollout", "restart", ...names]);
  for (const it of names) {
    await kubectlAside(["-n", where, "rollout", "status", it, "--timeout=110s"]);
  }
}

async function scaleOperator(replicas: number): Promise<void> {
  const args = ["scale", "deployment/spillway-operator", `--replicas=${String(replicas)}`];
  await kubectlAside(["-n", systemNamespace, ...args]);
}

describe("pod and container faults", () => {
  test("a pod is deleted gracefully: nothing is lost", { timeout: timeoutMs }, async () => {
    const run = (): Promise<number> => deletePods("graceful");
    const row = await suffer({ name: "a pod deleted, in order", run });
    expectExactlyOnce(row);
  });

  test("a pod is deleted by force", { timeout: timeoutMs }, async () => {
    const run = (): Promise<number> => deletePods("forced");
    await suffer({ name: "a pod deleted by force (--grace-period=0 --force)", run });
  });

  test.for<PodRole>(["worker", "web"])(
    "the sidecar of %s is killed",
    { timeout: timeoutMs },
    async (role) => {
      await suffer({
        name: `sidecar of a ${role} killed (SIGKILL)`,
        run: async () => {
          const { node, containerIds, uid } = await podOf(role);
          openedRig().killContainer(node, containerIds.get("spillway-sidecar") ?? "");
          await eventually(
            async () => (await examplePods(namespace)).some((it) => it.uid === uid && it.restarts),
            { intervalMs: 500 },
          );
          return undefined;
        },
      });
    },
  );
});

describe("node faults", () => {
  test("the network of a node is cut", { timeout: timeoutMs }, async () => {
    await suffer({
      name: `network of a node cut for ${String(campaign.cutMs / 1_000)} s`,
      run: async () => {
        const node = await farNode();
        openedRig().cutNode(node);
        await delay(campaign.cutMs);
        openedRig().joinNode(node);
        return undefined;
      },
    });
  });

  test("a node is drained: nothing is lost", { timeout: timeoutMs }, async () => {
    const row = await suffer({
      name: "a node drained, then uncordoned",
      run: async () => {
        const node = await farNode();
        const how = ["--ignore-daemonsets", "--delete-emptydir-data", "--timeout=150s"];
        await kubectlAside(["drain", node, ...how], { timeoutMs: 160_000 });
        await kubectlAside(["uncordon", node]);
        return undefined;
      },
    });
    expectExactlyOnce(row);
  });
});

describe("rolling restarts lose nothing", () => {
  test.for([
    ["worker", namespace],
    ["web", namespace],
    ["spillway-operator", systemNamespace],
  ] as const)("of %s", { timeout: timeoutMs }, async ([deployment, where]) => {
    const run = (): Promise<undefined> => restart(where, [deployment]);
    const row = await suffer({ name: `rolling restart of ${deployment}`, run });
    expectExactlyOnce(row);
  });
});

describe("control plane faults", () => {
  test("a pod is replaced once the operator is back", { timeout: timeoutMs }, async () => {
    await suffer({
      name: `operator scaled to 0 for ${String(campaign.awayMs / 1_000)} s, a worker deleted meanwhile`,
      // The ReplicaSet's backoff has grown to about the length of the outage.
      wellWithinMs: campaign.awayMs + 90_000,
      run: async () => {
        await scaleOperator(0);
        try {
          await eventually(
            async () =>
              (await examplePods(namespace)).every((it) => it.role !== "spillway-operator"),
            { intervalMs: 500 },
          );
          const overAtMs = performance.now() + campaign.awayMs;
          const victim = await podOf("worker");
          await deletePod(victim, "graceful");
          await newPodIsRefused();
          await delay(Math.max(0, overAtMs - performance.now()));
        } finally {
          await scaleOperator(2);
        }
        return undefined;
      },
    });
  });

  test("the API server is stopped", { timeout: timeoutMs }, async () => {
    await suffer({
      name: `API server stopped for ${String(campaign.awayMs / 1_000)} s`,
      run: async () => {
        openedRig().stopApiServer();
        try {
          await delay(campaign.awayMs);
        } finally {
          openedRig().startApiServer();
        }
        return undefined;
      },
    });
  });
});

/** Waits until a ReplicaSet says that it cannot create a pod without the webhook. */
async function newPodIsRefused(): Promise<void> {
  const messages = 'jsonpath={.items[*].status.conditions[?(@.type=="ReplicaFailure")].message}';
  const get = ["-n", namespace, "get", "replicasets", "-o", messages];
  await eventually(async () => (await kubectlAside(get)).includes("failed calling webhook"), {
    intervalMs: 1_000,
    what: "a refused pod",
  });
}

describe("routine cluster operations", () => {
  test("the sidecar's image is upgraded: nothing is lost", { timeout: timeoutMs }, async () => {
    const image = "docker.io/library/spillway-sidecar";
    openedRig().tagImage(`${image}:${version}`, `${image}:${secondTag}`);
    const row = await suffer({
      name: "image of the sidecar upgraded (helm upgrade, rollout restart)",
      run: async () => {
        await helmAside(chartArguments([`sidecar.image.tag=${secondTag}`]));
        return await restart(namespace, ["web", "worker"]);
      },
    });
    expectExactlyOnce(row);
    const images = "jsonpath={.items[*].spec.initContainers[0].image}";
    const seen = kubectl(["-n", namespace, "get", "pods", "-o", images]).split(" ");
    expect(new Set(seen)).toEqual(new Set([`spillway-sidecar:${secondTag}`]));
  });

  test("a Kubernetes Job with a sidecar completes, under Pod Security restricted", async () => {
    const job = {
      apiVersion: "batch/v1",
      kind: "Job",
      metadata: { name: "once" },
      spec: {
        backoffLimit: 0,
        template: {
          spec: {
            restartPolicy: "Never",
            automountServiceAccountToken: false,
            securityContext: { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } },
            containers: [
              {
                name: "once",
                image: `spillway-example:${version}`,
                // It ends well when its sidecar answers.
                args: ["-e", askSidecar],
                securityContext: {
                  allowPrivilegeEscalation: false,
                  readOnlyRootFilesystem: true,
                  capabilities: { drop: ["ALL"] },
                },
              },
            ],
          },
        },
      },
    };
    await suffer({
      name: "a Kubernetes Job with a sidecar",
      run: async () => {
        const input = JSON.stringify(job);
        kubectl(["-n", namespace, "apply", "-f", "-"], { input });
        await kubectlAside(["-n", namespace, "wait", "--for=condition=Complete", "job/once"]);
        return 0;
      },
    });
    const pods = await readAside<{ items: readonly { status: { phase: string } }[] }>([
      ...["pods", "-n", namespace, "-l", "job-name=once"],
    ]);
    expect(pods.items.map(({ status }) => status.phase)).toEqual(["Succeeded"]);
  });
});

const askSidecar = `
require("node:http")
  .get({ socketPath: process.env.SPILLWAY_SOCKET, path: "/v1/demands" }, (answer) => answer.resume())
  .on("error", (error) => { throw error; });
`;

test("every upload of the campaign got its own thumbnail", () => {
  const { total } = table;
  expect(total.lost).toBe(0);
  expect(total.kills).toBeGreaterThanOrEqual(2 * campaign.kills);
});
