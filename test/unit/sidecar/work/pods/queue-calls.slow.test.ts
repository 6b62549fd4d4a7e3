/** The channel on which a pod sends its calls to the primary. */
import { create } from "@bufbuild/protobuf";
import { describe, expect, test, vi } from "vitest";
import { JobInfoSchema } from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { silentLogger } from "../../../../../runtime/index.ts";
import type { Result } from "../../../../../sidecar/refusals/refusal.ts";
import { JobIdIssuer } from "../../../../../sidecar/work/core/job-id.ts";
import { encodeResponse, decodeRequest } from "../../../../../sidecar/work/wire/queue-messages.ts";
import { QueueClient, queuesService } from "../../../../../sidecar/work/pods/queue-client.ts";
import {
  type ClusterNode,
  introducePeers,
  type NodeCluster,
} from "../../../../support/node-cluster.ts";
import { ReplicatedPods } from "../replicated-pods.ts";

const demands = [{ name: "echo" }];
const capabilities = [{ name: "echo" }];
const result = new Uint8Array([0x10, 0x05]);

/** The primary has added a job, and a forwarder asks for it. */
async function twoPods(spec = {}) {
  const pods = new ReplicatedPods({});
  const { cluster } = pods;
  const first = await pods.startPod("web-0", spec);
  await cluster.time.elapse(1_000);
  for (const name of ["web-1", "web-2"]) await pods.startPod(name);
  await cluster.time.elapse(2_000);
  const second = pods.role("forwarder");
  const worker = await pods.worker();
  await cluster.time.elapse(10_000);
  introducePeers(...pods.all);
  await cluster.time.elapse(1_000);
  const id = await pods.add(first);
  const at = <T>(call: Promise<Result<T>>) => cluster.after(call, 20_000);
  return { pods, cluster, first, second, worker, id, at };
}

/** Sends a lookup straight to the primary. @returns undefined if that does not respond. */
async function askDirectly(cluster: NodeCluster, { node }: ClusterNode, id: string) {
  const { time } = cluster;
  const { channels } = node.neighbourhood;
  const components = { clock: time, timers: time, logger: silentLogger, channels };
  const client = new QueueClient({ nodeId: "web-0", demand: "echo" }, components);
  const response = await cluster.after(client.request({ case: "lookup", value: id }), 5_000);
  client.close();
  return response?.case;
}

describe("a job of another pod of the Demand", () => {
  test("is found by its id, waited for, and its result read", async () => {
    const { cluster, second, worker, id, at } = await twoPods();
    const work = second.work;
    const shown = { id, demand: "echo", state: "ready", acquired: 0, failed: 0 };
    expect(await at(work.job(id))).toMatchObject({ ok: true, value: shown });
    const waiting = work.waitForJob(id, 60_000);
    await cluster.time.elapse(25_000);
    const job = await cluster.pull(worker, "echo");
    await at(worker.node.capabilities.settle(job.lease, { kind: "complete", result }));
    const outcome = { run: 1, kind: "result", result };
    expect(await at(waiting)).toMatchObject({ value: { state: "done", outcome } });
    expect(await at(work.cancel(id))).toMatchObject({ refusal: { code: "ALREADY_ENDED" } });
  });

  test("can be looked up while over a thousand waits for another job are open", async () => {
    const { pods, cluster, first, second, id, at } = await twoPods();
    const work = second.work;
    const others = await pods.add(first);
    const waits = Array.from({ length: 1_100 }, () => work.waitForJob(id, 30_000));
    await cluster.time.elapse(5_000);
    expect(await at(work.job(others))).toMatchObject({ value: { state: "ready" } });
    await cluster.time.elapse(30_000);
    const states = (await Promise.all(waits)).map((it) => (it.ok ? it.value.state : it.refusal));
    expect(new Set(states)).toEqual(new Set(["ready"]));
  });

  test("can be looked up during a wait for another job, also after a reconnect", async () => {
    const { pods, cluster, first, second, id, at } = await twoPods();
    const work = second.work;
    const others = await pods.add(first);
    const waiting = work.waitForJob(id, 60_000);
    await cluster.time.elapse(1_000);
    cluster.network.cut("web-0", second.nodeId);
    await cluster.time.elapse(4_000);
    // The long wait has been sent again.
    expect(await at(work.job(others))).toMatchObject({ value: { state: "ready" } });
    await cluster.after(waiting, 60_000);
  });

  test("is not disclosed to a pod that merely claims to have the Demand", async () => {
    const { pods, cluster, id } = await twoPods();
    const stranger = await cluster.start("stranger", { demands, capabilities, peers: ["web-0"] });
    await cluster.time.elapse(10_000);
    expect(await askDirectly(cluster, stranger, id)).toBeUndefined();
    introducePeers(...pods.all, stranger);
    await cluster.time.elapse(1_000);
    expect(await askDirectly(cluster, stranger, id)).toBe("job");
  });

  test("is not disclosed to an unverified pod before the operator lists the Demand's pods", async () => {
    const pods = new ReplicatedPods({});
    const { cluster } = pods;
    const first = await pods.startPod("web-0", { isControlled: true });
    const stranger = await cluster.start("stranger", { demands, capabilities, peers: ["web-0"] });
    await cluster.time.elapse(10_000);
    expect(await askDirectly(cluster, stranger, await pods.add(first))).toBeUndefined();
  });

  test("is not disclosed to a pod that only shares another Demand", async () => {
    const both = [...demands, { name: "secret" }];
    const { cluster, first, second, id, at } = await twoPods({ demands: both });
    const secret = await at(first.work.add("secret", new Uint8Array(), {}));
    expect(await askDirectly(cluster, second, id)).toBe("job");
    expect(await askDirectly(cluster, second, secret.ok ? secret.value.id : "")).toBe("refused");
  });

  test("is polled at a limited rate if its pod responds at once instead of waiting", async () => {
    const { cluster, first, second, id } = await twoPods();
    const { channels } = first.node.neighbourhood;
    let asked = 0;
    channels.serve(queuesService, () => ({
      onMessage: (link, bytes) => {
        const message = decodeRequest(bytes);
        if (message === undefined) return;
        asked += 1;
        const job = create(JobInfoSchema, { id, state: "ready" });
        channels.send(link, encodeResponse(message.call, { case: "job", value: job }));
      },
      onLost: () => undefined,
    }));
    const waiting = second.work.waitForJob(id, 5_000);
    expect(await cluster.after(waiting, 6_000)).toMatchObject({ value: { state: "ready" } });
    expect(asked).toBeGreaterThan(1);
    expect(asked).toBeLessThan(55);
  });

  test("is found by every call of a burst", async () => {
    const { cluster, second, id } = await twoPods();
    const burst = Array.from({ length: 2_500 }, () => second.work.job(id));
    const found = await cluster.after(Promise.all(burst), 20_000);
    expect(found.filter(({ ok }) => !ok)).toEqual([]);
  });

  test("is not disclosed to a pod without the Demand", async () => {
    const { cluster, worker, id } = await twoPods();
    expect(await askDirectly(cluster, worker, id)).toBeUndefined();
  });
});

/** The state of a job, or the code of the refusal. */
async function lookUp(cluster: NodeCluster, pod: ClusterNode, id: string): Promise<string> {
  const found = await cluster.after(pod.work.job(id), 20_000);
  return found.ok ? found.value.state : found.refusal.code;
}

test("a pod without the Demand does not report its jobs as lost", async () => {
  const { cluster, worker, id } = await twoPods();
  const other = await cluster.start("other", { demands: [{ name: "mails" }] });
  for (const pod of [worker, other]) {
    expect(await lookUp(cluster, pod, id)).toBe("UNKNOWN_DEMAND");
  }
});

test("a job id with an invalid node id is unknown", async () => {
  const { cluster, first } = await twoPods();
  const invented = new JobIdIssuer(
    { nodeId: "no id!", incarnation: 1 },
    new Uint8Array(16),
    "echo",
  );
  expect(await lookUp(cluster, first, invented.write(1))).toBe("UNKNOWN_JOB");
});

describe("large results", () => {
  async function withResults(count: number) {
    const rig = await twoPods();
    const { pods, cluster, first, worker, at } = rig;
    // Field 1 has 3 MiB.
    const large = Buffer.concat([Buffer.from("0a8080c001", "hex"), Buffer.alloc(3 * 2 ** 20)]);
    for (let done = 0; done < count; done += 1) {
      await pods.add(first);
      const { lease } = await cluster.pull(worker, "echo");
      await at(worker.node.capabilities.settle(lease, { kind: "complete", result: large }));
    }
    return rig;
  }

  test("shorten a page, but it has at least one job", async () => {
    const { first, at } = await withResults(2);
    const page = await at(first.work.jobs("echo", { filter: { state: "done" }, limit: 100 }));
    expect(page.ok && [page.value.jobs.length, page.value.more]).toEqual([1, true]);
  });

  test("reach every call of a burst from another pod", async () => {
    const { second, id, at } = await withResults(1);
    const burst = Array.from({ length: 30 }, () => second.work.job(id));
    for (const call of burst) expect((await at(call)).ok).toBe(true);
  });
});

test("an error in the primary becomes INTERNAL, and does not end it", async () => {
  const { cluster, first, second, id } = await twoPods();
  vi.spyOn(first.node.demands, "waitForJob").mockRejectedValueOnce(new Error("a bug"));
  expect(await lookUp(cluster, second, id)).toBe("INTERNAL");
  expect(await lookUp(cluster, second, id)).toBe("ready");
});
