/**
 * Checks the details in the messages of `explain`, by reproducing each situation with complete
 * nodes on the in-process network. The engine decides which reason applies.
 */
import { describe, expect, it } from "vitest";
import type { ExplanationView } from "../../../../../sidecar/work/service/work-service.ts";
import {
  explanationViewOf,
  redactedExplanation,
} from "../../../../../sidecar/work/service/explanation-view.ts";
import { type ClusterNode, NodeCluster } from "../../../../support/node-cluster.ts";

const demand = { name: "echo" };
const capability = { name: "echo" };
const peers = ["producer"];

async function producing() {
  const cluster = new NodeCluster();
  const producer = await cluster.start("producer", { demands: [demand] });
  return { cluster, producer };
}

async function explain({ work }: ClusterNode, id: string): Promise<ExplanationView> {
  const explained = await work.explain(id);
  if (!explained.ok) throw new Error(explained.refusal.detail);
  return explained.value;
}

async function sentences(node: ClusterNode, id: string): Promise<string[]> {
  return (await explain(node, id)).reasons.map(({ message }) => message);
}

describe("an explanation", () => {
  it("shows when a delay ends, with the date in its facts", async () => {
    const { cluster, producer } = await producing();
    const id = await cluster.add(producer, "echo", { delayMs: 60_000 });
    await cluster.time.elapse(10_000);
    const until = new Date(cluster.nowEpochMs() + 50_000).toISOString();
    expect(await explain(producer, id)).toEqual({
      state: "delayed",
      nodeId: "producer",
      reasons: [
        {
          code: "DELAYED",
          message: expect.stringContaining(until),
          facts: { until, failed: 0 },
        },
      ],
    });
  });

  it("shows that the demand was removed, and when the job will be dropped", async () => {
    const { cluster, producer } = await producing();
    const id = await cluster.add(producer, "echo");
    producer.configure({ demands: [] });
    const until = new Date(cluster.nowEpochMs() + 600_000).toISOString();
    const message = expect.stringContaining(until);
    expect((await explain(producer, id)).reasons).toEqual([
      { code: "DEMAND_REMOVED", message, facts: { until } },
    ]);
  });

  it("shows a delay after failed attempts", async () => {
    const { cluster, producer } = await producing();
    const worker = await cluster.start("worker", { capabilities: [capability], peers });
    const id = await cluster.add(producer, "echo");
    const { lease } = await cluster.pull(worker, "echo");
    const error = { code: "BAD", message: "no", retryable: true, details: "" };
    const failing = worker.node.capabilities.settle(lease, {
      kind: "fail",
      error,
      delayMs: 60_000,
    });
    await cluster.after(failing, 1_000);
    expect(await sentences(producer, id)).toEqual([
      expect.stringMatching(/ 20\S+Z .*1 failed attempt$/),
    ]);
  });

  it("shows that workers have no credit, and how many jobs they hold", async () => {
    const { cluster, producer } = await producing();
    const worker = await cluster.start("worker", {
      capabilities: [{ ...capability, concurrency: 1 }],
      peers,
    });
    const held = await cluster.add(producer, "echo");
    const id = await cluster.add(producer, "echo");
    await cluster.pull(worker, "echo");
    await cluster.time.elapse(100);
    expect(await sentences(producer, id)).toEqual([
      expect.stringMatching(/1 connected.*1 slot\b.*1 job\b/),
    ]);
    expect(await sentences(producer, held)).toEqual([expect.stringContaining("worker worker")]);
  });

  it("shows that the application is not listening on its port, until it is", async () => {
    const { cluster, producer } = await producing();
    const worker = await cluster.start("worker", { capabilities: [capability], peers });
    const detail = "application not listening on port 8080";
    // As push delivery tells it, also before the first link.
    const reason = { kind: "notListening", port: 8_080, detail } as const;
    worker.node.capabilities.reportNotReady("echo", reason);
    const id = await cluster.add(producer, "echo");
    await cluster.time.elapse(1_000);
    expect(await sentences(producer, id)).toEqual([
      expect.stringMatching(/not listening.*8080.*worker worker/),
    ]);
    const notReady = { kind: "notReady", port: 8_080, detail: "/ready answers 503" } as const;
    worker.node.capabilities.reportNotReady("echo", notReady);
    await cluster.time.elapse(10);
    expect(await sentences(producer, id)).toEqual([
      expect.stringMatching(/not ready.*worker worker.*\/ready answers 503/),
    ]);
    const view = worker.node.capabilities.capability("echo");
    expect(view.ok && view.value.notDelivering).toBe("/ready answers 503");
    worker.node.capabilities.reportNotReady("echo", undefined);
    await cluster.time.elapse(10);
    expect(await sentences(producer, id)).toEqual([expect.stringMatching(/^all workers are busy/)]);
  });

  it("shows a type mismatch with the peer and the difference", async () => {
    const { cluster, producer } = await producing();
    await cluster.start("worker", {
      capabilities: [{ ...capability, version: 2 }],
      peers,
    });
    const id = await cluster.add(producer, "echo");
    await cluster.time.elapse(5_000);
    expect((await explain(producer, id)).reasons).toEqual([
      expect.objectContaining({ code: "NO_WORKER" }),
      {
        code: "TYPE_MISMATCH",
        message: expect.stringMatching(
          /worker .*: echo\.v1\.Ask\.size \(2\) is uint32 in the demand/,
        ),
        facts: expect.objectContaining({ peer: "worker", capability: "echo" }),
      },
    ]);
  });

  it("names the job that blocks the ordering key", async () => {
    const { cluster, producer } = await producing();
    const first = await cluster.add(producer, "echo", { orderingKey: "customer-7" });
    const second = await cluster.add(producer, "echo", { orderingKey: "customer-7" });
    expect(await sentences(producer, second)).toEqual([expect.stringContaining(first)]);
  });

  it("shows how long a lost worker retains the job, and how a job finished", async () => {
    const { cluster, producer } = await producing();
    const worker = await cluster.start("worker", { capabilities: [capability], peers });
    const id = await cluster.add(producer, "echo");
    await cluster.pull(worker, "echo");
    await worker.kill();
    await cluster.time.elapse(4_000);
    expect(await sentences(producer, id)).toEqual([
      expect.stringMatching(/worker worker .* 20\S+Z$/),
    ]);
    await cluster.after(producer.work.cancel(id), 1_000);
    expect(await sentences(producer, id)).toEqual([
      expect.stringMatching(/^ended as cancelled: CANCELLED: ./),
    ]);
  });

  it("is refused for a job id of another node, like a lookup", async () => {
    const { cluster, producer } = await producing();
    const other = await cluster.start("other", { demands: [demand] });
    const id = await cluster.add(other, "echo");
    expect(await producer.work.explain(id)).toMatchObject({
      refusal: { code: "UNKNOWN_JOB" },
    });
    expect(await producer.work.explain("nonsense")).toMatchObject({
      refusal: { code: "UNKNOWN_JOB" },
    });
  });
});

it("shows that the worker has not started the job", () => {
  const reasons = [
    { code: "RUNNING", worker: "worker-0", runningMs: undefined, progress: undefined },
  ] as const;
  expect(explanationViewOf({ state: "running", reasons }, 0).reasons).toEqual([
    {
      code: "RUNNING",
      message: expect.stringContaining("worker-0"),
      facts: { worker: "worker-0", started: false },
    },
  ]);
});

it("shows the same progress as the job and its demand", async () => {
  const { cluster, producer } = await producing();
  const worker = await cluster.start("worker", { capabilities: [capability], peers });
  const id = await cluster.add(producer, "echo");
  const { lease } = await cluster.pull(worker, "echo");
  await cluster.time.elapse(5_000);
  const heartbeat = { kind: "heartbeat", progress: "120 of 500 pages" } as const;
  await cluster.after(worker.node.capabilities.settle(lease, heartbeat), 10);
  await cluster.time.elapse(3_000);
  const { reasons } = await explain(producer, id);
  expect(reasons).toEqual([
    {
      code: "RUNNING",
      message: expect.stringMatching(/worker worker .* 8s; .* 3s ago: 120 of 500 pages$/),
      facts: {
        worker: "worker",
        started: true,
        runningSeconds: expect.closeTo(8, 0),
        progress: "120 of 500 pages",
        progressAgeSeconds: expect.closeTo(3, 0),
      },
    },
  ]);
  const progress = { text: "120 of 500 pages", ageSeconds: expect.closeTo(3, 0) };
  expect(producer.node.demands.job(id)).toMatchObject({
    value: {
      progress: {
        text: progress.text,
        reportedAtMs: expect.closeTo(cluster.time.nowMs() - 3_000, -3),
      },
    },
  });
  const [view] = producer.node.demands.demands();
  expect(view?.progress).toEqual({
    ...progress,
    jobId: id,
    runningSeconds: expect.closeTo(8, 0),
  });
});

describe("the explanation of a finished job", () => {
  it("includes the application's error and the number of attempts", async () => {
    const { cluster, producer } = await producing();
    const worker = await cluster.start("worker", { capabilities: [capability], peers });
    const id = await cluster.add(producer, "echo");
    const { lease } = await cluster.pull(worker, "echo");
    const error = { code: "NOT_AN_IMAGE", message: "no picture", retryable: false, details: "" };
    const rejecting = worker.node.capabilities.settle(lease, { kind: "reject", error });
    await cluster.after(rejecting, 1_000);
    expect((await explain(producer, id)).reasons).toEqual([
      {
        code: "ENDED",
        message: expect.stringMatching(/dead.*NOT_AN_IMAGE.*1 attempt\b.*no picture/),
        facts: { state: "dead", word: "NOT_AN_IMAGE", attempts: 1, detail: "no picture" },
      },
    ]);
  });

  function messageOf(word: string, attempts: number, detail: string): string | undefined {
    const reasons = [{ code: "ENDED", state: "dead", word, attempts, detail }] as const;
    return explanationViewOf({ state: "dead", reasons }, 0).reasons[0]?.message;
  }

  it.each([
    ["BAD", 2, "", "ended as dead: BAD after 2 attempts"],
    ["CANCELLED", 0, "by you", "ended as dead: CANCELLED: by you"],
    ["BAD", 1, "a\nb\u001b[31mc\u202e", "ended as dead: BAD after 1 attempt: a b [31mc"],
  ])("is one line for any message: %s, %i, %j", (word, attempts, detail, message) => {
    expect(messageOf(word, attempts, detail)).toBe(message);
  });

  it("says that a done job has succeeded", () => {
    const reasons = [
      { code: "ENDED", state: "done", word: "result", attempts: 1, detail: "" },
    ] as const;
    const view = explanationViewOf({ state: "done", reasons }, 0);
    expect(view.reasons[0]?.message).toBe("succeeded after 1 attempt");
  });

  it("truncates a long message", () => {
    const message = messageOf("BAD", 0, "x".repeat(4_096)) ?? "";
    expect(message).toMatch(/: x{300}…$/);
  });
});

it("a redacted explanation has no id of another job, no error's text and no reason of a pause", () => {
  const reasons = [
    { code: "ORDERING_KEY_BLOCKED", jobId: "s3cret", state: "ready" },
    { code: "UNIQUE_KEY_BLOCKED", jobId: "s3cret" },
    { code: "TENANT_PAUSED", reason: "s3cret: s3cret", remainingMs: 1 },
    { code: "ENDED", state: "dead", word: "BAD", attempts: 2, detail: "s3cret: s3cret" },
  ] as const;
  const view = { ...explanationViewOf({ state: "dead", reasons }, 0), nodeId: "web-0" };
  const redacted = redactedExplanation(view);
  expect(JSON.stringify(redacted)).not.toContain("s3cret");
  expect(redacted.reasons.at(-1)?.message).toContain("BAD");
});
