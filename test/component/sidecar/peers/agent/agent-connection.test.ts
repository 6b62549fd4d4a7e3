import { describe, expect, test } from "vitest";
import { AgentRig, seriesOf } from "./agent-rig.ts";
import { createTestCluster } from "../../../../support/certificates.ts";
import { eventually } from "../../../../support/eventually.ts";

const packet = (text: string): Uint8Array => Buffer.from(text);

describe("sidecars on one host", () => {
  test("send packets to the agent, which multicasts them and forwards them to the others", async () => {
    const rig = await AgentRig.start();
    const a = await rig.sidecar("a");
    const b = await rig.sidecar("b");
    await rig.waitForSidecars(2);
    a.connection.send(packet("from a"));
    await eventually(() => b.packets.includes("from a"));
    rig.receiveAnnouncement("from afar");
    await eventually(() => [a, b].every((it) => it.packets.includes("from afar")));
    expect(rig.multicast).toEqual(["from a"]);
    expect(a.packets).toEqual(["from afar"]);
    expect(await seriesOf(a.metrics, "spillway_agent_connected")).toBe(1);
  });

  test("reconnect after the agent restarts, and report the new connection", async () => {
    const rig = await AgentRig.start();
    const a = await rig.sidecar("a");
    await rig.waitForSidecars(1);
    await rig.close();
    await eventually(async () => (await seriesOf(a.metrics, "spillway_agent_connected")) === 0);
    a.connection.send(packet("lost"));
    await rig.open();
    await rig.waitForSidecars(1);
    expect(a.connectCount).toBe(2);
    rig.receiveAnnouncement("again");
    await eventually(() => a.packets.includes("again"));
    expect(rig.multicast).toEqual([]);
  });

  test("stay connected, and can still connect, when the agent's certificate is renewed", async () => {
    const rig = await AgentRig.start();
    const a = await rig.sidecar("a");
    await rig.waitForSidecars(1);
    rig.server.updateSecurity(await rig.security("agent", { roles: ["discovery-agent"] }));
    a.connection.updateSecurity(await rig.security("a"));
    const b = await rig.sidecar("b");
    await rig.waitForSidecars(2);
    b.connection.send(packet("from b"));
    await eventually(() => a.packets.includes("from b"));
    expect(a.connectCount).toBe(1);
  });

  test("deliver their last packet before they stop", async () => {
    const rig = await AgentRig.start();
    const a = await rig.sidecar("a");
    const b = await rig.sidecar("b");
    await rig.waitForSidecars(2);
    a.connection.send(packet("goodbye"));
    a.connection.stop();
    await eventually(() => b.packets.includes("goodbye"));
    await rig.waitForSidecars(1);
  });
});

describe("a sidecar does not connect", () => {
  test.each([
    ["to a sidecar that listens at the agent's address", [] as string[]],
    ["to one with another role", ["relay"]],
  ])("%s", async (_, roles) => {
    const rig = await AgentRig.start({ roles });
    const a = await rig.sidecar("a");
    const lost = 'spillway_agent_connections_total{result="lost"}';
    await eventually(async () => (await seriesOf(a.metrics, lost)) >= 1);
    expect(a.connectCount).toBe(0);
  });

  test("to an agent with another CA, whatever name it has", async () => {
    const rig = await AgentRig.start();
    const cluster = await createTestCluster();
    const a = rig.sidecarWith(await rig.security("a", { cluster }));
    const lost = 'spillway_agent_connections_total{result="lost"}';
    await eventually(async () => (await seriesOf(a.metrics, lost)) >= 1);
    expect(a.connectCount).toBe(0);
  });

  test("to an agent whose certificate names another cluster", async () => {
    const rig = await AgentRig.start();
    const security = await rig.security("a");
    const a = rig.sidecarWith({ ...security, clusterId: "other" });
    const lost = 'spillway_agent_connections_total{result="lost"}';
    await eventually(async () => (await seriesOf(a.metrics, lost)) >= 1);
    expect(a.connectCount).toBe(0);
  });
});
