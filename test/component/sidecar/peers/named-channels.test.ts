import { expect, onTestFinished, test } from "vitest";
import type { ChannelHandler } from "../../../../sidecar/peers/channels.ts";
import { ReconnectingChannel, NamedChannels } from "../../../../sidecar/peers/named-channels.ts";
import { realTimers, silentLogger } from "../../../../runtime/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { singleNodeNetwork } from "../../../unit/sidecar/peers/single-node-network.ts";

/** A node whose channels lead to itself; it serves `web` unless told. */
function rig(from = ["lone"], name = "web") {
  const { channels } = singleNodeNetwork("", realTimers).neighbourhood;
  const named = new NamedChannels(channels, "ring");
  const heard: string[] = [];
  const told: string[] = [];
  const accept = (): ChannelHandler => ({
    onMessage: (link, message) => {
      heard.push(Buffer.from(message).toString());
      channels.send(link, Buffer.from("answer"));
    },
    onLost: () => heard.push("lost"),
  });
  const serve = (nodeIds: readonly string[]): void => {
    named.serve(name, { from: new Set(nodeIds), accept });
  };
  serve(from);
  const link = new ReconnectingChannel(
    { nodeId: "lone", service: "ring", name: "web" },
    {
      opened: () => {
        told.push("opened");
        link.send(Buffer.from("first"));
      },
      message: (message) => told.push(Buffer.from(message).toString()),
      lost: () => told.push("lost"),
    },
    { channels, timers: realTimers, logger: silentLogger },
  );
  onTestFinished(() => {
    link.close();
  });
  return { heard, told, serve };
}

test("a channel reaches the handler that its first message names", async () => {
  const { heard, told } = rig();
  await eventually(() => told.includes("answer"));
  expect(heard).toEqual(["first"]);
});

test("a channel from an unlisted node, or for an unknown name, is closed", async () => {
  for (const { heard, told } of [rig(["other"]), rig(["lone"], "other")]) {
    await eventually(() => told.includes("lost"));
    expect(heard).toEqual([]);
  }
});

test("a node loses its channel when it is unlisted, and regains it when it is listed again", async () => {
  const { heard, told, serve } = rig();
  await eventually(() => told.includes("answer"));
  serve([]);
  await eventually(() => told.includes("lost"));
  expect(heard).toEqual(["first", "lost"]);
  serve(["lone"]);
  await eventually(() => told.filter((it) => it === "answer").length === 2);
});
