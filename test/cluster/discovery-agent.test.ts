/**
 * Runs the compiled discovery agent against a real operator and API server. It gets its certificate
 * with its pod's token. No other client gets a certificate that sidecars would accept as an
 * agent's.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { reservePort } from "../support/ports.ts";
import {
  type Cluster,
  createPod,
  installOperator,
  type Pod,
  podToken,
  startCluster,
} from "./index.ts";
import { leaderOf, type OperatorProcess, startOperator } from "./operator-process.ts";
import { ServerProcess } from "./server-process.ts";

const namespace = "spillway-discovery";
const name = "spillway-discovery-agent";
const labels = {
  "app.kubernetes.io/name": "spillway",
  "app.kubernetes.io/component": "discovery-agent",
};
const program = join(import.meta.dirname, "../../dist/sidecar/discovery-agent.js");

let cluster: Cluster;
let operator: OperatorProcess;

beforeAll(async () => {
  // Without controllers: the pods of the DaemonSet are played.
  cluster = await startCluster();
  await cluster.addNamespace(namespace);
  await cluster.addServiceAccount(namespace, name);
  await installOperator(cluster, { discoveryAgentNamespace: namespace, watchNamespaces: [] });
  const args = [`--discovery-agent-namespace=${namespace}`];
  operator = await startOperator(cluster, "spillway-operator-0", { args });
  await leaderOf([operator]);
});

afterAll(async () => {
  await operator?.stop();
  await cluster?.stop();
});

/** What a pod differs in from those of the DaemonSet. */
interface Impostor {
  readonly serviceAccount?: string;
  readonly owned?: boolean;
}

/** A pod as the DaemonSet would make it, or not. */
async function agentPod(
  podName: string,
  { serviceAccount = name, owned = true }: Impostor = {},
): Promise<Pod> {
  const { api } = cluster.admin;
  const running = false;
  const options = { namespace, name: podName, labels, serviceAccount, injected: false, running };
  const pod = await createPod(api, options);
  if (!owned) return pod;
  const owner = { apiVersion: "apps/v1", kind: "DaemonSet", name, uid: "a-daemon-set" };
  await api.merge(`/api/v1/namespaces/${namespace}/pods/${podName}`, {
    metadata: { ownerReferences: [{ ...owner, controller: true }] },
  });
  return pod;
}

const trustBundle = (): Promise<string> =>
  eventually(
    async () => {
      const path = `/api/v1/namespaces/${namespace}/configmaps/spillway-trust-bundle`;
      return (await cluster.admin.api.find(path))?.["data"]?.trustBundle as string | undefined;
    },
    { what: "the agents' trust bundle" },
  );

interface Agent {
  readonly process: ServerProcess;
  readonly port: number;
  /** What `/readyz` answers. */
  readonly ready: () => Promise<{ readonly status: number; readonly text: string }>;
}

/** The compiled agent, with the pod's token. */
async function startAgent(pod: Pod): Promise<Agent> {
  const folder = join(cluster.folder, pod.name);
  mkdirSync(folder);
  const tokenFile = join(folder, "token");
  writeFileSync(tokenFile, await podToken(cluster.admin.api, pod), { mode: 0o600 });
  const port = await reservePort();
  const adminPort = await reservePort();
  const url = `http://127.0.0.1:${adminPort}`;
  const server = new ServerProcess({
    name: pod.name,
    program: process.execPath,
    args: [
      program,
      `--control=${operator.controlAddress}`,
      `--token-file=${tokenFile}`,
      `--trust-bundle-pem=${await trustBundle()}`,
      `--state-folder=${join(folder, "state")}`,
      "--host-ip=127.0.0.1",
      `--port=${port}`,
      `--admin-port=${adminPort}`,
      "--interfaces=127.0.0.1",
      `--group-port=${await reservePort()}`,
    ],
    logFile: join(folder, "agent.log"),
    isReady: async () => (await fetch(`${url}/healthz`)).ok,
  });
  await server.start();
  const ready = async () => {
    const answer = await fetch(`${url}/readyz`);
    return { status: answer.status, text: await answer.text() };
  };
  return { process: server, port, ready };
}

test("an agent becomes ready with a trusted certificate that names its role", async () => {
  const agent = await startAgent(await agentPod("agent-1"));
  try {
    await eventually(async () => (await agent.ready()).status === 200);
    const socket = connect({
      host: "127.0.0.1",
      port: agent.port,
      ca: await trustBundle(),
      servername: "discovery-agent.spillway.dev",
    });
    const names = await new Promise<string | undefined>((resolve, reject) => {
      socket.on("secureConnect", () => {
        resolve(socket.getPeerCertificate().subjectaltname);
      });
      socket.on("error", reject);
    });
    expect(names).toMatch(/^URI:spiffe:\/\/cluster\/ns\/spillway-discovery\/node\/[-0-9a-f]{36}, /);
    expect(names).toMatch(/, DNS:discovery-agent\.spillway\.dev$/);
    socket.on("error", () => undefined);
    socket.destroy();
  } finally {
    expect(await agent.process.stop(10_000)).toBe("0");
  }
});

test.each<[string, string, Impostor]>([
  ["of another ServiceAccount", "impostor-1", { serviceAccount: "default" }],
  ["that no DaemonSet owns", "impostor-2", { owned: false }],
])(
  "a pod %s gets no agent certificate, whatever its labels are",
  async (_, podName, what) => {
    if (what.serviceAccount === "default") await cluster.addServiceAccount(namespace, "default");
    const agent = await startAgent(await agentPod(podName, what));
    try {
      // The operator waits for news of the pod before it says so.
      const isRefused = (): boolean => agent.process.log.includes("does not know");
      await eventually(isRefused, { what: "a refusal" });
      expect(await agent.ready()).toMatchObject({ status: 503 });
    } finally {
      await agent.process.stop(10_000);
    }
  },
  90_000,
);
