/** Sessions that pods share, each pod a process, while some stand still or have a wrong clock. */
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import type { Looked } from "../bench/sessions/node-process.ts";
import { Nodes } from "../bench/sessions/nodes.ts";
import { clockAhead, hasWrongClocks } from "../support/wrong-clock.ts";

const fronts = ["web-0", "web-1"];
const reliefs = ["relief-0", "relief-1", "relief-2"];

async function startNodes(env: Readonly<Record<string, NodeJS.ProcessEnv>> = {}): Promise<Nodes> {
  const nodes = new Nodes({ fronts, reliefs, env });
  onTestFinished(() => {
    nodes.close();
  });
  await nodes.prepare();
  await nodes.start([...reliefs, ...fronts]);
  return nodes;
}

const look = (nodes: Nodes, nodeId: string, from: number, to: number) =>
  nodes.ask<Looked>(nodeId, { type: "look", from, to, round: 0 });

test("who signs out while a pod and a keeper stand still for 30 s is signed out there too", async () => {
  const nodes = await startNodes();
  await nodes.ask("web-0", { type: "fill", from: 0, to: 200 });
  expect(await look(nodes, "web-1", 0, 200)).toMatchObject({ wrong: [] });
  const still = ["web-1", "relief-0"];
  for (const nodeId of still) nodes.signal(nodeId, "SIGSTOP");
  const stopped = delay(30_000);
  await nodes.ask("web-0", { type: "end", from: 0, to: 100 });
  expect(await look(nodes, "web-0", 100, 200)).toMatchObject({ wrong: [] });
  await stopped;
  for (const nodeId of still) nodes.signal(nodeId, "SIGCONT");
  const states = await nodes.ask<string[]>("web-1", { type: "state", from: 0, to: 100 });
  expect(states).not.toContain("ok");
  expect(await look(nodes, "web-1", 100, 200)).toMatchObject({ wrong: [] });
});

test.skipIf(!hasWrongClocks)("nobody is signed out by clocks that are an hour off", async () => {
  // Sessions live for 30 minutes.
  const nodes = await startNodes({ "relief-1": clockAhead(3_600), "web-1": clockAhead(3_600) });
  await nodes.ask("web-0", { type: "fill", from: 0, to: 200 });
  expect(await look(nodes, "web-1", 0, 200)).toMatchObject({ wrong: [] });
  await nodes.kill("relief-0");
  expect(await look(nodes, "web-0", 0, 200)).toMatchObject({ wrong: [] });
  await nodes.ask("web-1", { type: "end", from: 0, to: 100 });
  const states = await nodes.ask<string[]>("web-0", { type: "state", from: 0, to: 100 });
  expect(new Set(states)).toEqual(new Set(["SESSION_REVOKED"]));
});
