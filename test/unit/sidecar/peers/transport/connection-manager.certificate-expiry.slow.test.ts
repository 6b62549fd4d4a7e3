import { describe, expect, test } from "vitest";
import { silentLogger } from "../../../../../runtime/index.ts";
import {
  type ConnectionEnd,
  ConnectionManager,
  type PeerConnection,
} from "../../../../../sidecar/peers/transport/index.ts";
import { MemoryNetwork } from "../../../../support/memory-network.ts";
import { FakeTime } from "../../../../support/fake-time.ts";
import { NodeCluster } from "../../../../support/node-cluster.ts";

const minuteMs = 60_000;

/** Node `a` dials `b`; their certificates end so long after the start. */
async function pair(endsAtMs: { a: number; b: number }) {
  const time = new FakeTime();
  const startMs = time.nowMs();
  const network = new MemoryNetwork({
    timers: time,
    delayMs: () => 1,
    certificateTtlMs: (nodeId) => startMs + endsAtMs[nodeId === "a" ? "a" : "b"] - time.nowMs(),
  });
  const [sessions, ends]: [PeerConnection[], ConnectionEnd[]] = [[], []];
  const note = (session: PeerConnection): void => {
    sessions.push(session);
    session.onClosed((end) => ends.push(end));
  };
  const [a, b] = ["a", "b"].map((nodeId) => {
    const name = { clusterId: "c", namespace: "n", nodeId };
    const transport = new ConnectionManager(
      {
        factory: network.factoryOf(name),
        clock: time,
        timers: time,
        ticks: time,
        logger: silentLogger,
      },
      { local: { ...name, incarnation: 1 } },
    );
    transport.onConnection(note);
    return transport;
  });
  if (a === undefined || b === undefined) throw new Error("two nodes");
  const address = await b.listen({ host: "m", port: 0 });
  void a.dial({ nodeId: "b", ...address }).then(note);
  await time.elapse(100);
  return { time, a, b, ends, sessions };
}

describe("a connection with expiring certificates", () => {
  test.each([
    ["the dialler's", { a: 10 * minuteMs, b: Infinity }],
    ["the acceptor's", { a: Infinity, b: 10 * minuteMs }],
  ])(
    "is closed on both sides when %s certificate expires without renewal",
    async (_whose, endsAtMs) => {
      const { time, a, b, ends } = await pair(endsAtMs);
      await time.elapse(10 * minuteMs - 200);
      expect([a.connections().length, b.connections().length]).toEqual([1, 1]);
      await time.elapse(200);
      expect([a.connections(), b.connections()]).toEqual([[], []]);
      expect(ends.slice(-2)).toMatchObject([
        { code: "CERTIFICATE_ENDED" },
        { code: "CERTIFICATE_ENDED" },
      ]);
    },
  );

  test("is replaced by its dialler once certificates are renewed, and stays open", async () => {
    const endsAtMs = { a: 24 * minuteMs, b: 20 * minuteMs };
    const { time, a, b, ends, sessions } = await pair(endsAtMs);
    await time.elapse(8 * minuteMs);
    Object.assign(endsAtMs, { a: 32 * minuteMs, b: 32 * minuteMs });
    await time.elapse(5 * minuteMs);
    expect(ends).toMatchObject([{ code: "SUPERSEDED" }, { code: "SUPERSEDED" }]);
    expect(sessions).toHaveLength(4);
    await time.elapse(7 * minuteMs);
    expect(ends).toHaveLength(2);
    expect([a.connections().length, b.connections().length]).toEqual([1, 1]);
  });

  test("loses no work when it is replaced", async () => {
    const cluster = new NodeCluster();
    cluster.certificateTtlMs = 10 * minuteMs;
    const producer = await cluster.start("producer", { demands: [{ name: "echo" }] });
    const worker = await cluster.start("worker", {
      capabilities: [{ name: "echo", concurrency: 4 }],
      peers: ["producer"],
    });
    await cluster.time.elapse(1_000);
    const [before] = worker.node.neighbourhood.connections();
    await cluster.time.elapse(5 * minuteMs - 2_000);
    let working = true;
    const work = async (): Promise<void> => {
      while (working) {
        const pulled = await worker.node.capabilities.pull("echo", { max: 1, waitMs: 100 });
        const [job] = pulled.ok ? pulled.value : [];
        if (job === undefined) continue;
        const done = { kind: "complete", result: new Uint8Array() } as const;
        await worker.node.capabilities.settle(job.lease, done);
      }
    };
    const workers = Array.from({ length: 4 }, work);
    const ids: string[] = [];
    for (let count = 0; count < 2_000; count++) {
      ids.push(await cluster.add(producer, "echo"));
      await cluster.time.elapse(1);
    }
    expect(worker.node.neighbourhood.connections()[0]).not.toBe(before);
    await cluster.time.elapse(1_000);
    const views = ids.map((id) => producer.node.demands.job(id));
    const once = { ok: true, value: { state: "done", acquired: 1 } };
    for (const view of views) expect(view).toMatchObject(once);
    working = false;
    await cluster.after(Promise.all(workers), 1_000);
  });
});
