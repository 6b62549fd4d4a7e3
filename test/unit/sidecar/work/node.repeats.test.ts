/** Repeated adds at whole nodes: when a node knows all pods, and what a hand-over carries. */
import { expect, test } from "vitest";
import { type ClusterNode, introducePeers, NodeCluster } from "../../../support/node-cluster.ts";

const spec = { demands: [{ name: "echo" }], isControlled: true };
const origin = { producerId: "p", number: 1, confirmedThrough: 0, isRepeat: false };

function repeatAt({ node }: ClusterNode, signal?: AbortSignal) {
  const options = { origin: { ...origin, isRepeat: true } };
  return node.demands.add("echo", new Uint8Array(), options, signal);
}

test("a repeat gets its ticket after a hand-over, from the old sidecar and from the next", async () => {
  const cluster = new NodeCluster();
  const [first, other] = [await cluster.start("web-0", spec), await cluster.start("web-1", spec)];
  await cluster.time.elapse(1_000);
  introducePeers(first, other);
  const ticket = await cluster.add(first, "echo", { origin });
  await cluster.after(first.node.drain(), 10_000);
  expect(await cluster.after(repeatAt(first), 100)).toMatchObject({ value: { ticket } });
  await first.kill();
  cluster.network.heal("web-0", "web-1");
  const next = await cluster.start("web-0", spec);
  // Before the operator has named any pod.
  const repeated = repeatAt(next);
  await cluster.time.elapse(2_000);
  introducePeers(next, other);
  expect(await cluster.after(repeated, 10_000)).toMatchObject({ value: { ticket } });
  expect(next.node.demands.demands()).toMatchObject([{ counts: { ready: 0 } }]);
});

test.each([
  ["has no way to discover pods", { demands: spec.demands }],
  ["is the only one that the operator names", spec],
])("a sidecar that %s accepts a lost add at once", async (_, started) => {
  const cluster = new NodeCluster();
  const only = await cluster.start("web-0", started);
  await cluster.time.elapse(100);
  if (started === spec) introducePeers(only);
  expect(await cluster.after(repeatAt(only), 100)).toMatchObject({ ok: true });
});

test("a repeat gets QUEUE_AWAY while a pod of the roster is missing", async () => {
  const cluster = new NodeCluster();
  const roster = { nodes: ["web-0", "web-1"], stranded: [] };
  const only = await cluster.start("web-0", { demands: [{ name: "echo", roster }] });
  const away = { refusal: { code: "QUEUE_AWAY" } };
  expect(await cluster.after(repeatAt(only, AbortSignal.abort()), 100)).toMatchObject(away);
  expect(await cluster.after(repeatAt(only), 21_000)).toMatchObject(away);
});
