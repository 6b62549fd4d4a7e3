/**
 * Checks the environment that injection gives an application. Pods of many shapes run programs of
 * `programs/`, which report what they find. The namespace `contract` enforces the Pod Security
 * level `restricted`, and `contract-open` enforces none.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { sidecarName } from "../../../operator/injection/index.ts";
import { eventually } from "../../support/eventually.ts";
import { installChart, optedInNamespace } from "../installed.ts";
import { runInside } from "../inside-pod.ts";
import { kubectl, read, spillway } from "../pod-cluster.ts";
import { inPhase, type PodObject } from "../pod-object.ts";
import { apply, applyPrograms, podTemplate, type ProgramPod, programPod } from "../program-pods.ts";
import type { Facts } from "../programs/facts.ts";

const restricted = "contract";
const open = "contract-open";
const mebibyte = 1_048_576;
const facts = { run: ["facts.ts"], restartPolicy: "Never" } as const;

interface Shape {
  readonly name: string;
  readonly pod: ProgramPod;
  /** @default the restricted one */
  readonly namespace?: string;
  /** Groups that each process must have. */
  readonly groups?: readonly number[];
  readonly user?: number;
}

/** Every pod here ends by itself. */
const shapes: readonly Shape[] = [
  { name: "plain", pod: facts },
  {
    name: "user-1000",
    pod: { ...facts, securityContext: { runAsUser: 1_000, runAsGroup: 1_000, fsGroup: 2_000 } },
    user: 1_000,
    groups: [2_000, 65_532],
  },
  {
    name: "user-20000",
    pod: { ...facts, securityContext: { runAsUser: 20_000, supplementalGroups: [3_000] } },
    user: 20_000,
    groups: [3_000, 65_532],
  },
  {
    name: "root-without-capabilities",
    namespace: open,
    pod: { ...facts, securityContext: { runAsNonRoot: false, runAsUser: 0 } },
    user: 0,
    groups: [65_532],
  },
  { name: "one-init-container", pod: { ...facts, initContainerCount: 1 } },
  { name: "two-init-containers", pod: { ...facts, initContainerCount: 2 } },
  { name: "three-containers", pod: { ...facts, containerCount: 3 } },
  { name: "eight-containers", pod: { ...facts, containerCount: 8 } },
  {
    name: "http-port",
    pod: {
      ...facts,
      annotations: { "spillway.dev/http-port": "8099" },
      env: { HTTP_PORT: "8099" },
    },
  },
];

/** A pod that goes on, with every annotation that changes its sidecar. */
const annotated: ProgramPod = {
  run: ["facts.ts", "stay"],
  annotations: {
    "spillway.dev/shm-size": "96Mi",
    "spillway.dev/memory-limit": "320Mi",
    "spillway.dev/cpu-request": "25m",
    "spillway.dev/log-level": "warn",
  },
};

/** What each container of a pod told. */
function factsOf(namespace: string, { metadata, spec }: PodObject): Facts[] {
  return spec.containers.map(({ name }) => {
    const told = kubectl(["-n", namespace, "logs", metadata.name, "-c", name]);
    return JSON.parse(told) as Facts;
  });
}

function expectSidecarEndedLast({ status }: PodObject): void {
  const sidecar = (status.initContainerStatuses ?? []).find(({ name }) => name === sidecarName);
  const ended = sidecar?.state.terminated;
  expect(ended?.exitCode, "exit code of the sidecar").toBe(0);
  for (const { state } of status.containerStatuses) {
    expect(state.terminated?.exitCode).toBe(0);
    expect(Date.parse(state.terminated?.finishedAt ?? "")).toBeLessThanOrEqual(
      Date.parse(ended?.finishedAt ?? ""),
    );
  }
}

beforeAll(async () => {
  installChart();
  await eventually(() => spillway(["check"]), { intervalMs: 500 });
  optedInNamespace(restricted);
  optedInNamespace(open);
  kubectl(["label", "namespace", open, "pod-security.kubernetes.io/enforce-"]);
  for (const namespace of [restricted, open]) {
    applyPrograms(namespace);
    const here = shapes.filter((it) => (it.namespace ?? restricted) === namespace);
    apply(
      namespace,
      here.map(({ name, pod }) => programPod(name, pod)),
    );
  }
  apply(restricted, [programPod("annotated", annotated), job(), statefulSet()]);
});

afterAll(() => {
  kubectl(["delete", "namespace", restricted, open, "--wait=false"]);
});

function job(): object {
  const spec = { template: podTemplate(facts), backoffLimit: 0 };
  return { apiVersion: "batch/v1", kind: "Job", metadata: { name: "job" }, spec };
}

function statefulSet(): object {
  const labels = { app: "stateful" };
  const template = podTemplate({ run: ["facts.ts", "stay"], labels });
  const spec = { serviceName: "stateful", selector: { matchLabels: labels }, template };
  return { apiVersion: "apps/v1", kind: "StatefulSet", metadata: { name: "stateful" }, spec };
}

test.for(shapes)(
  "$name: every container works with its sidecar, then all of them exit",
  async (shape) => {
    const { name, namespace = restricted, user = 65_532, groups = [], pod: wanted } = shape;
    const pod = await inPhase({ namespace, name }, "Succeeded");
    const told = factsOf(namespace, pod);
    expect(told).toHaveLength(wanted.containerCount ?? 1);
    for (const it of told) {
      expect(it).toMatchObject({
        user,
        socket: { path: "/run/spillway/app.sock", mode: "660", status: 200 },
        shm: { mode: "2770", sizeBytes: 64 * mebibyte, sharesGroup: true },
        hidden: { state: "ENOENT", token: "ENOENT" },
      });
      expect(it.groups).toEqual(expect.arrayContaining([...groups]));
    }
    const [first, ...others] = pod.spec.initContainers;
    expect(first?.name).toBe(sidecarName);
    expect(others).toHaveLength(wanted.initContainerCount ?? 0);
    const mounts = others.flatMap(({ volumeMounts }) => volumeMounts.map((it) => it.name));
    expect(mounts.filter((it) => it.startsWith("spillway-"))).toEqual([]);
    expectSidecarEndedLast(pod);
  },
);

test("the loopback port serves only requests that have the token", async () => {
  const [told] = factsOf(
    restricted,
    await inPhase({ namespace: restricted, name: "http-port" }, "Succeeded"),
  );
  expect(told?.port).toEqual({ withToken: 200, withoutToken: 401 });
});

test("annotations set the sidecar's memory, memory limit, CPU and log level", async () => {
  const name = { namespace: restricted, name: "annotated" };
  const pod = await inPhase(name, "Running");
  await eventually(
    () => {
      expect(factsOf(restricted, pod)[0]?.shm.sizeBytes).toBe(96 * mebibyte);
      return true;
    },
    { intervalMs: 500 },
  );
  const [sidecar] = pod.spec.initContainers;
  expect(sidecar?.resources).toMatchObject({
    requests: { cpu: "25m", memory: "160Mi" },
    limits: { memory: "320Mi" },
  });
  const limit = runInside(name, sidecarName, limitCode);
  expect(Number(limit)).toBe(320 * mebibyte);
  // At its default level it says that it is ready. On a slow machine it may warn of the wait.
  const log = kubectl(["-n", restricted, "logs", "annotated", "-c", sidecarName]);
  expect(log).not.toContain('"level":"info"');
});

/** What the kernel holds the container to; the first place is of cgroup v1. */
const limitCode = `
  const fs = require("node:fs");
  const v1 = "/sys/fs/cgroup/memory/memory.limit_in_bytes";
  const file = fs.existsSync(v1) ? v1 : "/sys/fs/cgroup/memory.max";
  console.log(fs.readFileSync(file, "utf8").trim());
`;

test("a Job completes: its sidecar exits after its application", async () => {
  kubectl(["-n", restricted, "wait", "job/job", "--for=condition=complete", "--timeout=60s"]);
  const { items } = read<{ items: readonly PodObject[] }>([
    ...["pods", "-n", restricted, "-l", "job-name=job"],
  ]);
  expect(items).toHaveLength(1);
  for (const it of items) {
    expect(factsOf(restricted, it)[0]?.socket.status).toBe(200);
    expectSidecarEndedLast(it);
  }
});

test("pods of a StatefulSet get their sidecars", async () => {
  kubectl(["-n", restricted, "rollout", "status", "statefulset/stateful", "--timeout=60s"]);
  const pod = await inPhase({ namespace: restricted, name: "stateful-0" }, "Running");
  expect(pod.metadata.labels["spillway.dev/injected"]).toBe("true");
  await eventually(
    () => {
      expect(factsOf(restricted, pod)[0]?.socket.status).toBe(200);
      return true;
    },
    { intervalMs: 500 },
  );
});

test("a root pod is refused by Pod Security restricted, not by Spillway", () => {
  const rooted = programPod("rooted", {
    ...facts,
    securityContext: { runAsNonRoot: false, runAsUser: 0 },
  });
  expect(() => apply(restricted, [rooted])).toThrow(/violates PodSecurity "restricted:latest"/);
});
