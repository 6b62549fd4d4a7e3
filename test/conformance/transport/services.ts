import { describe, expect } from "vitest";
import { realTimers, silentLogger } from "../../../runtime/index.ts";
import { type ChannelHandler, Channels } from "../../../sidecar/peers/channels.ts";
import type { PeerConnection } from "../../../sidecar/peers/transport/index.ts";
import { clusterTest } from "./cluster-test.ts";
import type { Cluster, TestNode } from "./cluster.ts";
import type { HarnessFactory } from "./harness.ts";

/** One side of a service: what came, and whether its channel was lost. */
class Recorder implements ChannelHandler {
  readonly messages: string[] = [];
  isLost = false;
  onMessage(_channel: number, message: Uint8Array): void {
    this.messages.push(Buffer.from(message).toString());
  }
  onLost(): void {
    this.isLost = true;
  }
}

/** The channels of a node over one connection, and what each of its services was told. */
function channelsOver(
  { nodeId }: TestNode,
  connection: PeerConnection,
  services: readonly string[],
) {
  const events = { announcement: () => undefined, ready: () => undefined };
  const channels = new Channels({ nodeId, incarnation: 1 }, events, {
    timers: realTimers,
    logger: silentLogger,
  });
  const recorders = new Map(services.map((service) => [service, new Recorder()]));
  for (const [service, handler] of recorders) channels.serve(service, () => handler);
  channels.attach(connection);
  return { links: channels, told: recorders };
}

async function connected(c: Cluster) {
  const a = await c.node("a");
  const b = await c.node("b");
  const connection = await c.dial(a, b);
  await c.harness.until(() => b.accepted.length === 1, 5_000, "b accepts");
  const [accepted] = b.accepted;
  if (accepted === undefined) throw new Error("b has accepted nothing");
  return {
    near: channelsOver(a, connection, ["work"]),
    far: channelsOver(b, accepted, ["work", "echo"]),
    ends: a.ends,
  };
}

export function describeServices(create: HarnessFactory): void {
  describe("services that share a connection", () => {
    const test = clusterTest(create);

    test("get only their own messages, and an unknown service closes only its channel", async ({
      c,
    }) => {
      const { near, far, ends } = await connected(c);
      const say = (service: string): Recorder => {
        const handler = new Recorder();
        const channel = near.links.open("b", service, handler);
        near.links.send(channel ?? 0, Buffer.from(`to ${service}`));
        return handler;
      };
      const unknown = say("ring");
      say("echo");
      say("work");
      await c.harness.until(
        () => far.told.get("work")?.messages.length === 1 && unknown.isLost,
        5_000,
        "the message arrives, and the unknown service is closed",
      );
      expect(far.told.get("echo")?.messages).toEqual(["to echo"]);
      expect(far.told.get("work")?.messages).toEqual(["to work"]);
      expect(ends).toEqual([]);
    });
  });
}
