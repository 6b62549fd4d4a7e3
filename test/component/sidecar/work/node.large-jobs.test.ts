/** A peer connection survives jobs and results that together exceed its buffer limit. */
import { expect, test } from "vitest";
import { type ClusterNode, NodeCluster } from "../../../support/node-cluster.ts";

const mib = 1_048_576;

/** An `Ask` or `Answer` with a body of so many bytes. */
function message(bodyBytes: number): Uint8Array {
  const length: number[] = [];
  for (let rest = bodyBytes; length.push(rest > 127 ? (rest & 127) | 128 : rest), rest > 127;)
    rest >>>= 7;
  const bytes = new Uint8Array(1 + length.length + bodyBytes);
  bytes.set([0x0a, ...length]);
  return bytes;
}

function sessionOf({ node }: ClusterNode) {
  return node.neighbourhood.connections()[0];
}

test.each([
  { queues: 1, jobs: 100, sizeBytes: 400 * 1_024 },
  { queues: 1, jobs: 6, sizeBytes: 12 * mib },
  { queues: 6, jobs: 2, sizeBytes: 15 * mib },
])(
  "large jobs do not break the connection: $queues queues, $jobs jobs, $sizeBytes bytes",
  async ({ queues, jobs, sizeBytes }) => {
    const cluster = new NodeCluster();
    const names = Array.from({ length: queues }, (_, index) => `echo-${String(index)}`);
    const demands = names.map((name) => ({ name }));
    const producer = await cluster.start("producer", { demands });
    const all = queues * jobs;
    const capabilities = [{ name: "echo", concurrency: all, maxDemands: queues }];
    const body = message(sizeBytes);
    for (const name of names) {
      for (let n = 0; n < jobs; n++) await cluster.add(producer, name, { request: body });
    }
    const worker = await cluster.start("worker", { capabilities, peers: ["producer"] });
    await cluster.time.until(() => sessionOf(worker) !== undefined, 5_000, "a session");
    const before = sessionOf(worker);
    const leases: string[] = [];
    while (leases.length < all) {
      const options = { max: all - leases.length, waitMs: 5_000 };
      const pulled = await cluster.after(worker.node.capabilities.pull("echo", options), 5_100);
      const got = pulled.ok ? pulled.value : [];
      expect(got.length).toBeGreaterThan(0);
      leases.push(...got.map(({ lease }) => lease));
    }
    expect(sessionOf(worker)).toBe(before);
    const settled = leases.map((lease) =>
      worker.node.capabilities.settle(lease, { kind: "complete", result: body }),
    );
    for (const each of settled) {
      expect(await cluster.after(each, 5_000)).toMatchObject({ value: { state: "done" } });
    }
    expect(sessionOf(worker)).toBe(before);
  },
);
