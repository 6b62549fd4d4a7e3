import { once } from "node:events";
import { connect } from "node:net";
import { describe, expect, test, vi } from "vitest";
import type { Receiver } from "../../../../../../sidecar/work/api/sqs/receiver.ts";
import { eventually } from "../../../../../support/eventually.ts";
import { queueUrl, sqsCapability, sqsDemand } from "./sqs-client.ts";
import { backoffMs, queueManifests, SqsRig } from "./sqs-rig.ts";

async function withMessage(demandSpec: object = {}) {
  const rig = await SqsRig.start("mails", demandSpec);
  await rig.send("a");
  return { rig, message: await rig.receiveOne() };
}

async function nextReceiveCount(rig: SqsRig): Promise<string | undefined> {
  return (await rig.receiveOne()).Attributes?.ApproximateReceiveCount;
}

describe("a hidden message", () => {
  test("fails with NOT_DELETED after the Capability's time, and waits for the backoff", async () => {
    const { rig, message } = await withMessage();
    await rig.elapse(29_000);
    expect(rig.counts).toEqual({ running: 1 });
    await rig.elapse(backoffMs);
    expect(rig.counts).toEqual({ delayed: 1 });
    await rig.elapse(1_000);
    const again = await rig.receiveOne();
    expect(again.MessageId).toBe(message.MessageId);
    expect(again.Attributes?.ApproximateReceiveCount).toBe("2");
  });

  test("is dead after retry.maxAttempts", async () => {
    const { rig, message } = await withMessage({ retry: { maxAttempts: 1 } });
    await rig.elapse(30_000);
    const outcome = { error: { code: "NOT_DELETED" } };
    expect(await rig.job(message)).toMatchObject({ state: "dead", outcome });
  });

  test("keeps its lease for the 12 hours that its receive has named", async () => {
    const rig = await SqsRig.start();
    await rig.send("a");
    const message = await rig.receiveOne({ VisibilityTimeout: 43_200 });
    await rig.elapse(43_190_000);
    await rig.delete(message);
    expect(rig.counts).toEqual({ done: 1 });
  });

  test("stays hidden while heartbeats come, and returns at the chosen time", async () => {
    const { rig, message } = await withMessage();
    for (let beat = 0; beat < 4; beat++) {
      await rig.hide(message, 20);
      await rig.elapse(19_000);
    }
    expect(rig.counts).toEqual({ running: 1 });
    await rig.elapse(1_000);
    expect(rig.counts).toEqual({ ready: 1 });
  });

  test("waits for the backoff after a visibility of 0", async () => {
    const { rig, message } = await withMessage();
    await rig.hide(message, 0);
    await rig.elapse(backoffMs - 100);
    expect(rig.counts).toEqual({ delayed: 1 });
  });

  test("is done after a delete, which may be repeated", async () => {
    const { rig, message } = await withMessage();
    await rig.delete(message);
    await rig.delete(message);
    await rig.elapse(60_000);
    const { outcome } = await rig.job(message);
    expect(outcome?.kind === "result" && Buffer.from(outcome.result).toString()).toBe("null");
  });

  test("does not run again after a late delete", async () => {
    const { rig, message } = await withMessage();
    await rig.elapse(60_000);
    await rig.delete(message);
    expect(rig.counts).toEqual({ cancelled: 1 });
  });

  test("is not affected by a change of visibility with a stale handle", async () => {
    const { rig, message } = await withMessage();
    await rig.elapse(60_000);
    await rig.receiveOne();
    await rig.hide(message, 0);
    expect(rig.counts).toEqual({ running: 1 });
  });

  test("counts for maxRunning until its timeout ends", async () => {
    const { rig } = await withMessage({ maxRunning: { demand: 1 } });
    await rig.send("b");
    expect(await rig.receive({ WaitTimeSeconds: 20 })).toEqual([]);
    expect((await rig.receiveOne({ WaitTimeSeconds: 20 })).Body).toBe("b");
  });

  test("frees its slot when its job is cancelled", async () => {
    const { rig, message } = await withMessage();
    await rig.send("b");
    await rig.sqs.purgeQueue(rig.url);
    await rig.elapse(0);
    expect(rig.counts).toEqual({ cancelled: 2 });
    expect(rig.work.capabilities()).toMatchObject([{ running: 0 }]);
    await rig.delete(message);
  });

  test("must be deleted again if its late delete has not reached the queue", async () => {
    const { rig, message } = await withMessage();
    await rig.elapse(60_000);
    const refusal = { code: "QUEUE_AWAY", detail: "" } as const;
    vi.spyOn(rig.work, "call").mockResolvedValue({ ok: false, refusal });
    await expect(rig.delete(message)).rejects.toMatchObject({ $metadata: { httpStatusCode: 503 } });
  });

  test("returns when its Capability is no longer served by SQS", async () => {
    const { rig } = await withMessage();
    const plain = { contract: { json: "mails" }, visibilityTimeout: undefined };
    await rig.configure([queueManifests("mails")[0], sqsCapability("jobs", "", plain)]);
    expect(rig.counts).toEqual({ ready: 1 });
  });

  test("is not taken for unread after a heartbeat", async () => {
    const { rig, message } = await withMessage();
    await rig.hide(message, 60);
    (rig.receives.mock.contexts[0] as Receiver).releaseUnread([message.ReceiptHandle ?? ""]);
    await rig.elapse(0);
    expect(rig.counts).toEqual({ running: 1 });
  });

  test("survives a change of the manifests", async () => {
    const { rig, message } = await withMessage();
    await rig.configure(queueManifests("mails", { desiredProviders: 2 }));
    await rig.delete(message);
    expect(rig.counts).toEqual({ done: 1 });
  });

  test("keeps a chosen time when the application ends, and otherwise its attempt", async () => {
    const { rig, message } = await withMessage();
    await rig.hide(message, 600);
    await rig.send("b");
    await rig.receiveOne();
    rig.sqsPort.returnHidden();
    await rig.elapse(599_000);
    expect(rig.counts).toEqual({ delayed: 1, ready: 1 });
    expect(await nextReceiveCount(rig)).toBe("1");
    await rig.elapse(1_000);
    expect(await nextReceiveCount(rig)).toBe("2");
  });
});

test("a full pod hands back the oldest messages, but no last attempt and none with a heartbeat", async () => {
  const rig = await SqsRig.start();
  const hidden = { VisibilityTimeout: 600 };
  await rig.add("0", { maxAttempts: 1 });
  for (let number = 1; number <= 1_000; number++) await rig.add(String(number));
  const last = await rig.receiveOne(hidden);
  const touched = await rig.receiveOne(hidden);
  const oldest = await rig.receiveOne(hidden);
  for (let count = 3; count < 1_000;) {
    const MaxNumberOfMessages = Math.min(10, 1_000 - count);
    count += (await rig.receive({ ...hidden, MaxNumberOfMessages })).length;
  }
  await rig.hide(touched, 600);
  expect((await rig.receiveOne(hidden)).Body).toBe("1000");
  await rig.elapse(500_000);
  const jobs = await Promise.all([last, touched, oldest].map((it) => rig.job(it)));
  expect(jobs.map(({ state }) => state)).toEqual(["running", "running", "delayed"]);
  expect(rig.counts).toEqual({ running: 1_000, delayed: 1 });
});

test("a pod that is full of last attempts still receives", async () => {
  const rig = await SqsRig.start("mails", { retry: { maxAttempts: 1 } });
  for (let number = 0; number < 1_010; number++) await rig.add(String(number));
  for (let count = 0; count < 101; count++) await rig.receiveOne({ MaxNumberOfMessages: 10 });
  expect(rig.counts).toEqual({ running: 1_000, dead: 10 });
});

describe("a receive", () => {
  async function emptyPollMs(rig: SqsRig, WaitTimeSeconds = 0): Promise<number> {
    const startMs = rig.clock.nowMs();
    expect(await rig.receive({ WaitTimeSeconds })).toEqual([]);
    return rig.clock.nowMs() - startMs;
  }

  test("without a wait takes 250 ms, unless the pod has just got a message", async () => {
    const { rig } = await withMessage();
    expect(await emptyPollMs(rig)).toBeLessThanOrEqual(50);
    await rig.elapse(1_000);
    expect(await emptyPollMs(rig)).toBe(250);
  });

  test("waits and returns nothing while the sidecar drains", async () => {
    const rig = await SqsRig.start();
    await rig.node.stopping();
    await rig.send("a");
    expect(await emptyPollMs(rig, 2)).toBe(2_000);
  });

  test("returns nothing when the listener closes", async () => {
    const rig = await SqsRig.start();
    const response = rig.sqs.receiveMessage({ ...rig.url, WaitTimeSeconds: 20 });
    await eventually(() => rig.receives.mock.calls.length > 0);
    void rig.sqsPort.close();
    expect((await response).Messages).toBeUndefined();
  });

  test("returns nothing at a pod that could not send its retries, which says so", async () => {
    const rig = await SqsRig.start("mails");
    await rig.send("a");
    await rig.configure(queueManifests("mails", { contract: { json: "mails" } }));
    expect(await emptyPollMs(rig, 1)).toBe(1_000);
    expect(rig.work.capabilities()[0]?.notDelivering).toContain("selector");
    await rig.configure(queueManifests("mails"));
    expect((await rig.receiveOne()).Body).toBe("a");
    expect(rig.work.capabilities()[0]?.notDelivering).toBeUndefined();
  });

  test.for(["before the message comes", "without reading it"])(
    "costs no attempt if its client leaves %s",
    async (when) => {
      const rig = await SqsRig.start("mails");
      const form = "Action=ReceiveMessage&WaitTimeSeconds=20";
      const head = "POST /mails HTTP/1.1\r\nHost: localhost\r\nAuthorization: AWS4-any";
      const socket = connect(rig.port, "127.0.0.1").pause();
      socket.write(`${head}\r\nContent-Length: ${form.length}\r\n\r\n${form}`);
      await eventually(() => rig.receives.mock.calls.length > 0);
      if (when === "before the message comes") await once(socket.destroy(), "close");
      await rig.send("a");
      await rig.elapse(1_000);
      socket.destroy();
      await eventually(() => rig.counts["ready"] === 1);
      expect(await nextReceiveCount(rig)).toBe("1");
    },
  );
});

describe("a pod with twelve queues", () => {
  const idle = Array.from({ length: 11 }, (_, at) => `idle${at}`);
  const longPoll = (queue: string) => ({ ...queueUrl(queue), WaitTimeSeconds: 10 });

  async function startRig(): Promise<SqsRig> {
    const rig = await SqsRig.start("busy");
    const others = idle.flatMap((it) => [sqsDemand(it, it), sqsCapability(it, it)]);
    expect(await rig.configure([...queueManifests("busy"), ...others])).toEqual([]);
    return rig;
  }

  /** @returns how long the poll has taken on the rig's clock. */
  async function emptyPollMs(rig: SqsRig, queue = "idle0"): Promise<number> {
    const startMs = rig.clock.nowMs();
    expect(await rig.receive(longPoll(queue))).toEqual([]);
    return rig.clock.nowMs() - startMs;
  }

  /** Starts a poll of the first idle queue, and does not move the clock. */
  async function openPoll(rig: SqsRig) {
    void rig.sqs.receiveMessage(longPoll("idle0")).catch(() => undefined);
    await eventually(() => rig.receives.mock.calls.length > 0);
    const { settledResults } = rig.receives.mock;
    return { hasEnded: () => settledResults[0]?.type === "fulfilled" };
  }

  test("does not hold a worker that polls them in turn while one has messages", async () => {
    const rig = await startRig();
    for (const body of "abc") await rig.send(body);
    for (const body of "abc") {
      for (const queue of idle) expect(await emptyPollMs(rig, queue)).toBeLessThanOrEqual(50);
      expect((await rig.receiveOne(longPoll("busy"))).Body).toBe(body);
    }
  });

  test("lets such a worker return at once to the queue that has just had a message", async () => {
    const rig = await startRig();
    await rig.send("a");
    await rig.receiveOne({ MaxNumberOfMessages: 10 });
    expect(await emptyPollMs(rig)).toBeLessThanOrEqual(50);
    await rig.elapse(1_000);
    expect(await emptyPollMs(rig)).toBe(10_000);
  });

  test("ends a waiting poll when a queue without a poll gets a message", async () => {
    const rig = await startRig();
    const poll = await openPoll(rig);
    await rig.elapse(5_000);
    expect(poll.hasEnded()).toBe(false);
    await rig.send("a");
    await rig.elapse(250);
    expect(poll.hasEnded()).toBe(true);
  });

  test("lets no consumer spin because nobody polls another queue", async () => {
    const rig = await startRig();
    await rig.send("a");
    await emptyPollMs(rig);
    expect([await emptyPollMs(rig), await emptyPollMs(rig)]).toEqual([250, 250]);
  });

  test("gives a waiting poll its own message at once", async () => {
    const rig = await startRig();
    const poll = await openPoll(rig);
    await rig.elapse(1_100);
    await rig.send("a", queueUrl("idle0"));
    await rig.elapse(0);
    expect(poll.hasEnded()).toBe(true);
  });
});
