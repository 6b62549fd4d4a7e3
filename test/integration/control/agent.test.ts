/**
 * Tests the whole discovery agent. The operator sees it as a pod with a role, and sidecars discover
 * each other through it. The sidecars get no list of peers, and do not use multicast.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { DiscoveryAgent } from "../../../sidecar/process/agent-process.ts";
import { createLogger } from "../../../runtime/index.ts";
import { ControlledPod, echoConfig } from "./controlled-pod.ts";
import { eventually } from "../../support/eventually.ts";
import { FakeOperator } from "./fake-operator.ts";
import { reservePort } from "../../support/ports.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const host = "127.0.0.1";

interface Rig {
  readonly operator: FakeOperator;
  /** Where sidecars reach the agent. */
  readonly place: { readonly host: string; readonly port: number };
  readonly agent: DiscoveryAgent;
  readonly adminUrl: string;
}

async function rig(roles: readonly string[] = ["discovery-agent"]): Promise<Rig> {
  const operator = await FakeOperator.start();
  onTestFinished(() => operator.stop());
  operator.rolesOf = (nodeId) => (nodeId === "agent" ? roles : []);
  // Whom to trust, and nothing to do.
  operator.setConfig("agent", {});
  const folder = temporaryFolder();
  mkdirSync(join(folder, "state"));
  const tokenFile = join(folder, "token");
  writeFileSync(tokenFile, "test/agent/1");
  const agent = await DiscoveryAgent.start(
    {
      logLevel: "fatal",
      control: operator.address,
      tokenFile,
      trustBundlePem: operator.trustBundlePem,
      stateFolder: join(folder, "state"),
      hostIp: host,
      port: 0,
      adminPort: 0,
      multicast: { port: await reservePort(), interfaces: ["127.0.0.1"] },
      failed: (error) => {
        throw error;
      },
    },
    createLogger({ level: "fatal" }),
  );
  onTestFinished(async () => {
    await agent.stop("the test ends it");
  });
  const adminUrl = `http://${host}:${String(agent.addresses.admin?.port)}`;
  const place = await eventually(() => agent.addresses.sidecars, { what: "a certificate" });
  return { operator, agent, adminUrl, place };
}

/** A producer and a worker that know of nobody. */
async function pair({ operator, place }: Rig): Promise<readonly [ControlledPod, ControlledPod]> {
  operator.setConfig("producer", echoConfig({ demand: true }));
  operator.setConfig("worker", echoConfig({ capability: true }));
  const pods = [
    new ControlledPod("producer", operator),
    new ControlledPod("worker", operator),
  ] as const;
  await Promise.all(pods.map((pod) => pod.start({ discoveryAgent: place })));
  await Promise.all(pods.map((pod) => pod.sidecar.ready()));
  return pods;
}

async function peersOf(pod: ControlledPod): Promise<readonly object[]> {
  const { port = 0 } = pod.sidecar.addresses.ops ?? {};
  const answer = await fetch(`http://${host}:${String(port)}/v1/peers`);
  return ((await answer.json()) as { peers: object[] }).peers;
}

describe("sidecars that discover each other only through the agent", () => {
  it("exchange work, and report `agent` as the discovery source", async () => {
    const [producer, worker] = await pair(await rig());
    const id = await producer.add(4);
    await worker.work();
    await expect(producer.result(id)).resolves.toMatchObject({ size: 8 });
    const [peer] = await peersOf(worker);
    expect(peer).toMatchObject({ id: "producer", sources: ["session", "agent"], connected: true });
  });

  it("discover no peers through an agent that has no role from the operator", async () => {
    const made = await rig([]);
    const [, worker] = await pair(made);
    const refused = 'spillway_agent_connections_total{result="lost"}';
    const { port = 0 } = worker.sidecar.addresses.admin ?? {};
    await eventually(async () => {
      const metrics = await (await fetch(`http://${host}:${String(port)}/metrics`)).text();
      return metrics.split("\n").some((line) => line.startsWith(refused));
    });
    expect(await peersOf(worker)).toEqual([]);
  });
});

describe("a discovery agent", () => {
  it("becomes ready with its certificate, and counts its sidecars in /metrics", async () => {
    const made = await rig();
    await pair(made);
    const ready = await fetch(`${made.adminUrl}/readyz`);
    expect(ready.status).toBe(200);
    await eventually(async () => {
      const metrics = await (await fetch(`${made.adminUrl}/metrics`)).text();
      return metrics.includes("spillway_agent_server_sidecars 2");
    });
  });

  it("sends empty reports to the operator, and acknowledges no resources", async () => {
    const { operator } = await rig();
    const stream = await eventually(() => operator.stream("agent"));
    const report = await eventually(() => stream.report, { what: "a report" });
    expect([report.demands, report.capabilities, report.peerAddress]).toEqual([[], [], undefined]);
    expect(stream.all("acknowledgement").flatMap(({ resources }) => resources)).toEqual([]);
  });

  it("shuts down cleanly", async () => {
    const { agent, adminUrl } = await rig();
    await expect(agent.stop("now")).resolves.toBe(true);
    await expect(fetch(`${adminUrl}/healthz`)).rejects.toThrow();
  });
});
