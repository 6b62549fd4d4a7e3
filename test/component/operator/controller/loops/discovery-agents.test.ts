import { describe, expect, test } from "vitest";
import {
  agentPodOf,
  DiscoveryAgents,
  slimAgentPod,
} from "../../../../../operator/controller/loops/discovery-agents.ts";
import { eventually } from "../../../../support/eventually.ts";
import { FakeApiServer } from "../../../../support/fake-api-server.ts";
import { RecordingSidecars } from "../../controller-rig.ts";
import { runtimeRig } from "../../runtime-rig.ts";

const namespace = "spillway-discovery";
const collection = `/api/v1/namespaces/${namespace}/pods`;
const labels = {
  "app.kubernetes.io/name": "spillway",
  "app.kubernetes.io/component": "discovery-agent",
};
const name = "spillway-discovery-agent";
const owner = { apiVersion: "apps/v1", kind: "DaemonSet", name, uid: "d", controller: true };

/** A pod as the DaemonSet makes it, and what differs. */
function agent(
  over: { readonly metadata?: object; readonly account?: string; readonly phase?: string } = {},
) {
  return {
    metadata: {
      name: "agent-1",
      namespace,
      uid: "u1",
      labels,
      ownerReferences: [owner],
      ...over.metadata,
    },
    spec: { serviceAccountName: over.account ?? name },
    status: { phase: over.phase ?? "Running", podIPs: [{ ip: "192.168.1.2" }] },
  };
}

describe("the discovery-agent role", () => {
  test("is given to a pod with the agent's ServiceAccount and owner", () => {
    expect(agentPodOf(slimAgentPod(agent()))).toEqual({
      uid: "u1",
      namespace,
      name: "agent-1",
      ips: ["192.168.1.2"],
      roles: ["discovery-agent"],
    });
  });

  test.each([
    ["of another ServiceAccount", agent({ account: "default" })],
    ["without an owner", agent({ metadata: { ownerReferences: [] } })],
    [
      "of an owner that does not control it",
      agent({ metadata: { ownerReferences: [{ ...owner, controller: false }] } }),
    ],
    [
      "of another DaemonSet",
      agent({ metadata: { ownerReferences: [{ ...owner, name: "other" }] } }),
    ],
    [
      "of a Deployment of that name",
      agent({ metadata: { ownerReferences: [{ ...owner, kind: "ReplicaSet" }] } }),
    ],
    [
      "that carries a sidecar",
      agent({ metadata: { labels: { ...labels, "spillway.dev/injected": "true" } } }),
    ],
    ["that failed", agent({ phase: "Failed" })],
  ])("is not given to a pod %s", (_, pod) => {
    expect(agentPodOf(slimAgentPod(pod))).toBeUndefined();
  });
});

test("agents are assigned once this process leads, and released when they are deleted", async () => {
  const server = await FakeApiServer.start();
  const { dependencies, metrics, time, ...rig } = runtimeRig();
  const client = rig.client(server);
  const noted = new RecordingSidecars();
  const released: string[] = [];
  const sidecars = {
    assign: noted.assign.bind(noted),
    release: (podUid: string) => void released.push(podUid),
  };
  const agents = new DiscoveryAgents({ client, dependencies, metrics, sidecars, namespace });
  const until = (condition: () => boolean) =>
    eventually(async () => {
      await time.elapse(50);
      return condition();
    });
  server.put(collection, agent());
  agents.watch();
  await until(() => agents.hasSynced);
  expect(noted.assigned.size).toBe(0);
  agents.lead();
  expect([...noted.assigned.keys()]).toEqual(["agent-1"]);
  server.put(collection, agent({ metadata: { name: "agent-2", uid: "u2" } }));
  await until(() => noted.assigned.has("agent-2"));
  server.put(collection, agent({ metadata: { name: "no-agent", uid: "u3" }, account: "x" }));
  server.remove(`${collection}/agent-1`);
  const goneUid = noted.assigned.get("agent-1")?.pod.uid ?? "";
  await until(() => released.includes(goneUid));
  expect(noted.assigned.has("no-agent")).toBe(false);
  expect(noted.assigned.get("agent-2")).toMatchObject({ demands: [], capabilities: [] });
  await agents.stop();
  await client.close();
  await server.stop();
});
