import { hash } from "node:crypto";
import { describe, expect, test, vi } from "vitest";
import { bulkCall } from "../../../../../../sidecar/work/wire/call-messages.ts";
import { SqsRig } from "./sqs-rig.ts";

const uuid = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/;
const base64 = (value: object) => Buffer.from(JSON.stringify(value)).toString("base64");

describe("a message", () => {
  test("arrives with its text, its id and the attributes that were asked for", async () => {
    const rig = await SqsRig.start();
    const Body = "not JSON <&>\r\n é 😀";
    const wanted = { "a.b": { DataType: "Binary", BinaryValue: Uint8Array.of(0, 255) } };
    const { MessageId } = await rig.send(Body, {
      MessageAttributes: { ...wanted, n: { DataType: "Number.int", StringValue: "1" } },
      MessageSystemAttributes: { AWSTraceHeader: { DataType: "String", StringValue: "Root=1" } },
    });
    expect(MessageId).toMatch(uuid);
    const message = await rig.receiveOne({ MessageAttributeNames: ["a.*", "unknown"] });
    expect(message).toMatchObject({ MessageId, Body, Attributes: { AWSTraceHeader: "Root=1" } });
    expect(message.MessageAttributes).toEqual(wanted);
    const digested = Buffer.from("\0\0\0\x03a.b\0\0\0\x06Binary\x02\0\0\0\x02\0\xff", "latin1");
    expect(message.MD5OfMessageAttributes).toBe(hash("md5", digested));
  });

  test("has no empty maps", async () => {
    const rig = await SqsRig.start();
    await rig.send("a", { MessageAttributes: {} });
    const message = await rig.receiveOne({ MessageSystemAttributeNames: [] });
    expect(Object.keys(message).sort()).toEqual([
      "Body",
      "MD5OfBody",
      "MessageId",
      "ReceiptHandle",
    ]);
  });

  test("may be larger and later than Amazon allows, and a response has what fits", async () => {
    const rig = await SqsRig.start();
    await rig.send("late", { DelaySeconds: 30 * 86_400 });
    for (const letter of "ab") await rig.send(letter.repeat(9 << 20));
    expect(await rig.receive({ MaxNumberOfMessages: 10 })).toHaveLength(1);
    expect((await rig.receiveOne()).Attributes?.ApproximateReceiveCount).toBe("1");
    expect(rig.counts).toEqual({ running: 2, delayed: 1 });
  });

  test.for([
    '{"id": 18446744073709551615}',
    '{"sqs":"mine","body":"a","sentAt":1}',
    '{"sqs":"00000000-0000-4000-8000-000000000000","body":"a","sentAt":1,"attributes":{"a":1}}',
  ])("is the JSON text of another producer's request: %s", async (Body) => {
    const rig = await SqsRig.start();
    await rig.add(Body);
    expect(await rig.receiveOne()).toMatchObject({ Body, MessageId: expect.stringMatching(uuid) });
  });

  test("can come from a schedule", async () => {
    const schedules = [{ name: "digest", cron: "* * * * *", request: '{"to":"all"}' }];
    const rig = await SqsRig.start("a", { schedules });
    await rig.elapse(60_000);
    expect((await rig.receiveOne()).Body).toBe('{"to":"all"}');
  });

  test("of a small group does not wait behind a large group", async () => {
    const rig = await SqsRig.start();
    for (const it of "aaaaab") await rig.send(it, { MessageGroupId: it });
    const messages = await rig.receive({ MaxNumberOfMessages: 3 });
    expect(messages.map(({ Body }) => Body).sort()).toEqual(["a", "a", "b"]);
  });

  test("of an erased tenant gets the status 400, which no SDK repeats", async () => {
    const rig = await SqsRig.start();
    const erase = bulkCall("jobs", { action: "erase", filter: { tenant: "gone" } });
    expect(await rig.work.call(erase)).toMatchObject({ ok: true });
    await expect(rig.send("a", { MessageGroupId: "gone" })).rejects.toMatchObject({
      $metadata: { httpStatusCode: 400 },
      message: expect.stringContaining("erased"),
    });
    await rig.send("b", { MessageGroupId: "other" });
    expect(rig.counts).toEqual({ ready: 1 });
  });

  test("of another producer has its tenant as its group", async () => {
    const rig = await SqsRig.start();
    await rig.add("1", { tenant: "acme" });
    expect((await rig.receiveOne()).Attributes?.MessageGroupId).toBe("acme");
  });
});

describe("the hints of a body", () => {
  test.for([
    ["Celery", base64({ body: "", headers: { task: "shop.mail", eta: null } }), "shop.mail"],
    ["Laravel", JSON.stringify({ displayName: "App\\Jobs\\Mail" }), "App/Jobs/Mail"],
    ["Active Job", '{"job_class":"Shop::MailJob"}', "Shop::MailJob"],
    ["Dramatiq", base64({ actor_name: "mail" }), "mail"],
    ["a long name", JSON.stringify({ job_class: `é${"a".repeat(64)}` }), "a".repeat(64)],
    ["an empty name", '{"job_class":"","displayName":7}', undefined],
    ["deep JSON", `{"job_class":"a","b":${"[".repeat(50_000)}`, undefined],
    ["broken JSON", '{"job_class":"a",', undefined],
  ] as const)("give the kind, and refuse nothing: %s", async ([, body, kind]) => {
    const rig = await SqsRig.start();
    await rig.send(body);
    expect((await rig.job(await rig.receiveOne())).kind).toBe(kind);
  });

  const task = (eta: string) => base64({ headers: { task: "mail", eta } });

  test("delay a task of Celery until its eta", async () => {
    const rig = await SqsRig.start();
    await rig.send(task("2030-01-01T01:02:00.000123+01:00"));
    await rig.send(task("2099-01-01T00:00:00Z"));
    await rig.elapse(110_000);
    expect(rig.counts).toEqual({ delayed: 2 });
    await rig.elapse(10_000);
    expect(rig.counts).toEqual({ ready: 1, delayed: 1 });
  });

  test("delay nothing by a time whose zone is unknown", async () => {
    const rig = await SqsRig.start();
    await rig.send(task("2030-01-03T00:00:00"));
    expect(rig.counts).toEqual({ ready: 1 });
  });

  test("delay nothing in a FIFO queue", async () => {
    const rig = await SqsRig.start("a.fifo");
    await rig.send(task("2030-01-01T01:00:00Z"), {
      MessageGroupId: "g",
      MessageDeduplicationId: "1",
    });
    expect(rig.counts).toEqual({ ready: 1 });
  });
});

describe("a FIFO queue", () => {
  test("delivers a group in the order of its batch, one at a time and through a failure", async () => {
    const rig = await SqsRig.start("a.fifo");
    const Entries = [..."012"].map((Id) => ({
      Id,
      MessageBody: Id,
      MessageGroupId: "g",
      MessageDeduplicationId: Id,
    }));
    await rig.sqs.sendMessageBatch({ ...rig.url, Entries });
    await rig.hide(await rig.receiveOne(), 1);
    for (const Body of "012") {
      const messages = await rig.receive({ MaxNumberOfMessages: 10, WaitTimeSeconds: 2 });
      expect(messages).toMatchObject([{ Body, Attributes: { MessageGroupId: "g" } }]);
      await rig.delete(messages[0] ?? {});
    }
  });

  test("drops a duplicate for five minutes from the first send, whenever that is", async () => {
    const rig = await SqsRig.start("a.fifo");
    const send = async (body: string, MessageDeduplicationId: string) =>
      (await rig.send(body, { MessageGroupId: "g", MessageDeduplicationId })).MessageId;
    await rig.elapse(150_000);
    const first = await send("a", "1");
    expect(await send("b", "1")).toBe(first);
    await rig.elapse(299_000);
    await send("a", "1");
    expect(rig.counts).toEqual({ ready: 1 });
    await rig.elapse(2_000);
    expect(await send("a", "1")).not.toBe(first);
    expect(rig.counts).toEqual({ ready: 2 });
  });

  test("never compares bodies, and so refuses a send without a deduplication id", async () => {
    const rig = await SqsRig.start("a.fifo");
    await expect(rig.send("a", { MessageGroupId: "g" })).rejects.toThrow(/MessageDeduplicationId/);
    for (const it of "12") await rig.send("a", { MessageGroupId: "g", MessageDeduplicationId: it });
    expect(rig.counts).toEqual({ ready: 2 });
  });

  test("gives the job of another producer a group", async () => {
    const rig = await SqsRig.start("a.fifo");
    await rig.add("1");
    expect((await rig.receiveOne()).Attributes?.MessageGroupId).toMatch(uuid);
  });

  test("is the only kind that deduplicates", async () => {
    const rig = await SqsRig.start();
    for (const it of "aa") await rig.send(it, { MessageDeduplicationId: "1" });
    expect(rig.counts).toEqual({ ready: 2 });
  });

  test("reports its counts, and asks clients for deduplication ids", async () => {
    const rig = await SqsRig.start("a.fifo");
    for (const it of "abc") await rig.send(it, { MessageGroupId: it, MessageDeduplicationId: it });
    await rig.receiveOne();
    const response = await rig.sqs.getQueueAttributes({ ...rig.url, AttributeNames: ["All"] });
    expect(response.Attributes).toMatchObject({
      ApproximateNumberOfMessages: "2",
      ApproximateNumberOfMessagesNotVisible: "1",
      ContentBasedDeduplication: "false",
      FifoQueue: "true",
      VisibilityTimeout: "30",
    });
  });
});

test("counts that no primary knows are an error that clients retry, and never 0", async () => {
  const rig = await SqsRig.start();
  const replication = { role: "forwarder" };
  vi.spyOn(rig.work, "describe").mockImplementation(async (own) => ({ ...own, replication }));
  const ask = (name: "All" | "QueueArn") =>
    rig.sqs.getQueueAttributes({ ...rig.url, AttributeNames: [name] });
  await expect(ask("All")).rejects.toMatchObject({ $metadata: { httpStatusCode: 503 } });
  expect((await ask("QueueArn")).Attributes).toHaveProperty("QueueArn");
});
