/** Bad input ends its own stream with a status that says why, and harms nothing else. */
import { createHook } from "node:async_hooks";
import { once } from "node:events";
import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from "node:http2";
import { createConnection } from "node:net";
import { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { appServerOf } from "../../support/app-server.ts";
import { eventually } from "../../support/eventually.ts";
import {
  GrpcCall,
  grpcClient,
  type ProduceKind,
  produce,
  type WorkKind,
  work,
} from "./grpc-client.ts";
import { add, adds, openWorker, type StreamRig, streamRig } from "./stream-rig.ts";
import { fuzzScale } from "../../support/test-seed.ts";

const openProducer = { case: "open", value: { demand: "jobs", producerId: "p" } } as const;
const numRuns = 40 * fuzzScale;

function framed(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function http2Over(socket: Duplex): ClientHttp2Session {
  const session = connect("http://localhost", { createConnection: () => socket });
  onTestFinished(() => session.destroy());
  return session;
}

/** Sends each chunk in a frame of its own, and half-closes. @returns the trailers. */
async function rawCall(session: ClientHttp2Session, path: string, chunks: readonly Uint8Array[]) {
  const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
  const stream = session.request(headers).resume();
  const trailers = once(stream, "trailers");
  for (const chunk of chunks) await new Promise((resolve) => stream.write(chunk, resolve));
  stream.end();
  return (await trailers)[0] as IncomingHttpHeaders;
}

/** Opens a producer. @returns what checks that it still gets a result, and that nothing leaked. */
function bystander(rig: StreamRig): () => Promise<void> {
  const producer = rig.producer().read();
  return async () => {
    rig.completeAll();
    expect(await producer.send(add(1)).halfClose()).toMatchObject({ status: "OK" });
    expect(producer.all("outcome")).toMatchObject([{ kind: { case: "result" } }]);
    await eventually(() => rig.web.budget.usedBytes + rig.pod.budget.usedBytes === 0);
  };
}

test("a bad message closes only its own stream, with the reason", async () => {
  const rig = await streamRig();
  const checkBystander = bystander(rig);
  const call = (client = rig.web.client) => new GrpcCall(client, produce).read();
  const gzip = grpcClient(`unix:${rig.web.socketPath}`, {
    "grpc.default_compression_algorithm": 2,
  });
  const open = (value: object): ProduceKind => ({ case: "open", value });
  const invalid = "INVALID_ARGUMENT";
  const cases = [
    [call().sendBytes(Buffer.from([0x0a, 0x7f])), invalid, /Produce/],
    [call(gzip).send(openProducer), invalid, /compressed/],
    [call().sendBytes(Buffer.alloc(16 * 1_048_576 + 1)), "RESOURCE_EXHAUSTED", /16777217/],
    [call().send(add(1)), invalid, /open/],
    [call().send(openProducer, openProducer), invalid, /open/],
    [call().send(openProducer, add(0)), invalid, /number is 0/],
    [call().send(open({ demand: `größe%${"x".repeat(99_999)}` })), "NOT_FOUND", /größe%x/],
    [call().send(open({ demand: "jobs", contract: { json: "a" } })), "FAILED_PRECONDITION", /job/],
    [new GrpcCall(rig.web.client, { ...work, path: "/a/B" }).read(), "UNIMPLEMENTED", /Produce/],
  ] as const;
  for (const [{ ended }, status, reason] of cases) {
    expect(await ended).toMatchObject({ status, message: expect.stringMatching(reason) });
  }
  const cutShort = framed(Buffer.alloc(100_000)).subarray(0, -1);
  const session = http2Over(createConnection(rig.web.socketPath));
  expect(await rawCall(session, produce.path, [cutShort])).toMatchObject({
    "grpc-status": "3",
    "grpc-message": expect.stringContaining("inside a message"),
  });
  await checkBystander();
});

test("corrupt bytes in any chunking close the stream with a status other than INTERNAL", async () => {
  const rig = await streamRig();
  const checkBystander = bystander(rig);
  rig.completeAll();
  const targets = [
    [rig.web, produce.path, produce.encode([openProducer, add(1)])],
    [rig.pod, work.path, work.encode([openWorker, { case: "drain", value: {} }])],
  ] as const;
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 });
  for (const [{ socketPath }, path, message] of targets) {
    const session = http2Over(createConnection(socketPath));
    const tails = fc.uint8Array({ maxLength: 12, max: 20 });
    const property = fc.property(edits, tails, fc.nat(60), async (changes, tail, cut) => {
      const bytes = Buffer.concat([framed(message), tail]);
      for (const [at, value] of changes) bytes[at % bytes.length] = value;
      const trailers = await rawCall(session, path, [bytes.subarray(0, cut), bytes.subarray(cut)]);
      expect(["0", "3", "5", "8", "9"]).toContain(trailers["grpc-status"]);
    });
    await fc.assert(property, { numRuns });
  }
  await checkBystander();
});

const uint32 = fc.oneof(fc.nat(12), fc.constantFrom(2 ** 31, 2 ** 32 - 1));
const uint64 = fc.oneof(
  { weight: 12, arbitrary: fc.bigInt(1n, 6n) },
  fc.constantFrom(0n, 2n ** 53n - 1n, 2n ** 53n, 2n ** 64n - 1n),
);
const texts = fc.oneof(
  fc.string({ unit: "binary", maxLength: 4 }),
  fc.constantFrom("a", "\0", "😀".repeat(3_000)),
);
const payloads = fc.constantFrom("1", "{}", "{", "").map((it) => Buffer.from(it));
const optional = { requiredKeys: [] };

function kind<const Case, Value>(name: Case, value: fc.Arbitrary<Value>) {
  return fc.record({ case: fc.constant(name), value });
}

test("each add and watch gets one response and one outcome, for any command sequence", async () => {
  const rig = await streamRig();
  const checkBystander = bystander(rig);
  const { id } = await rig.producer().read().send(add(1)).nth("added");
  rig.completeAll();
  const ids = fc.oneof(texts, fc.constantFrom(id, `${id}0`, id.slice(0, -1)));
  const ms = fc.oneof(uint64.map(Number), fc.double());
  const times = { priority: uint32, delayMs: ms, deadlineMs: ms, runAtEpochMs: ms };
  const keys = { idempotencyKey: texts, orderingKey: texts };
  const options = fc.record({ ...times, ...keys, traceparent: texts }, optional);
  const anyAdd = fc.record(
    { number: uint64, request: payloads, repeat: fc.boolean(), confirmedThrough: uint64, options },
    { requiredKeys: ["number", "request"] },
  );
  const commands = fc.oneof(
    { weight: 5, arbitrary: kind("add", anyAdd) },
    kind("watch", fc.record({ number: uint64, id: ids })),
    kind("cancel", ids),
  );
  const sequences = fc.array(fc.array(commands, { maxLength: 4 }), { maxLength: 3 });
  const opens = fc.record({ producerId: fc.constantFrom("p", "q") }, optional);
  const property = fc.property(opens, sequences, async (open, messages) => {
    const producer = rig.producer(open).read();
    for (const message of messages) producer.send(...message);
    const { status } = await producer.halfClose();
    expect(["OK", "INVALID_ARGUMENT"]).toContain(status);
    if (status !== "OK") return;
    const asked = messages.flat().flatMap(({ value }) => (typeof value === "string" ? [] : value));
    const added = producer.all("added");
    expect(numbersOf([...added, ...producer.all("refused")])).toEqual(numbersOf(asked));
    expect(numbersOf(producer.all("outcome"))).toEqual(numbersOf(added));
  });
  await fc.assert(property, { numRuns });
  await checkBystander();
});

test("no job stays leased after a worker's stream closes, for any command sequence", async () => {
  const retry = { maxAttempts: 100, backoff: { initialMs: 1, maxMs: 1 } };
  const rig = await streamRig({ concurrency: 6, demand: { retry } });
  const checkBystander = bystander(rig);
  const error = fc.record(
    { code: texts, message: texts, details: texts, retryable: fc.boolean() },
    optional,
  );
  const settlement = fc.oneof(
    kind("complete", payloads),
    kind("fail", fc.record({ error, delayMs: uint32 }, optional)),
    kind("reject", error),
    kind("release", texts),
  );
  const commands: fc.Arbitrary<WorkKind> = fc.oneof(
    { weight: 4, arbitrary: kind("settle", fc.record({ delivery: uint64, kind: settlement })) },
    kind("heartbeat", fc.record({ delivery: uint64, progress: texts }, optional)),
    kind("credit", uint32),
    kind("drain", fc.constant({})),
  );
  const sequences = fc.array(fc.array(commands, { maxLength: 3 }), { maxLength: 3 });
  const producer = rig.producer().read();
  const property = fc.property(sequences, fc.boolean(), async (messages, isKilled) => {
    if ((rig.counts()?.ready ?? 0) < 6) producer.send(...adds(1, 6));
    const worker = rig.worker(6).read();
    await worker.take("job", 6);
    for (const message of messages) worker.send(...message);
    if (isKilled) setImmediate(() => worker.cancel());
    expect(["OK", "INVALID_ARGUMENT", "CANCELLED"]).toContain((await worker.halfClose()).status);
    const isIdle = () => rig.pod.node.service.work.capabilities()[0]?.running === 0;
    await eventually(isIdle, { intervalMs: 1 });
  });
  await fc.assert(property, { numRuns });
  await checkBystander();
});

test("the port serves a stream only with the token", async () => {
  const rig = await streamRig();
  const server = await appServerOf(rig.web.node.service, {}, { token: "secret" });
  onTestFinished(() => server.close(0));
  const { host, port } = await server.listenOnPort({ host: "127.0.0.1", port: 0 });
  const call = (token?: string) =>
    new GrpcCall(grpcClient(`${host}:${port}`), produce, token).read().send(openProducer, add(1));
  for (const token of [undefined, "secreT"]) {
    expect(await call(token).ended).toMatchObject({ status: "UNAUTHENTICATED" });
  }
  expect(rig.counts()).toMatchObject({ ready: 0 });
  await call("secret").nth("added");
});

test("an unauthenticated client on the port cannot open thousands of streams", async () => {
  const rig = await streamRig();
  let calls = 0;
  const server = await appServerOf(rig.web.node.service, {}, { token: "secret" });
  onTestFinished(() => server.close(0));
  const { host, port } = await server.listenOnPort({ host: "127.0.0.1", port: 0 });
  const hook = createHook({ init: (_id, type) => void (calls += Number(type === "HTTP2STREAM")) });
  hook.enable();
  onTestFinished(() => void hook.disable());
  const frame = (type: number, flags: number, id: number, body: readonly number[]): Buffer =>
    Buffer.from([0, 0, body.length, type, flags, 0, 0, id >> 8, id & 255, ...body]);
  // `GET /`, by the static table of HPACK.
  const get = [0x82, 0x86, 0x84, 0x01, 1, 0x61];
  const requests = Array.from({ length: 4_000 }, (_, index) => frame(1, 4, 2 * index + 1, get));
  const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  const socket = createConnection(port, host).on("error", () => undefined);
  socket.resume().write(Buffer.concat([preface, frame(4, 0, 0, []), ...requests]));
  await new Promise((resolve) => socket.once("close", resolve));
  expect(calls).toBeGreaterThan(0);
  expect(calls).toBeLessThan(100);
});

test("HTTP/1.1 and gRPC share the socket, even if the first bytes arrive one by one", async () => {
  const { web } = await streamRig();
  const slowSocket = (): Duplex => {
    const socket = createConnection(web.socketPath);
    const writable = new WritableStream<Buffer>({
      async write(chunk) {
        for (const part of [0, 1, 2, 3, 4].map((at) =>
          chunk.subarray(at, at < 4 ? at + 1 : undefined),
        )) {
          await new Promise((resolve) => socket.write(part, resolve));
          // The server is in this process, and has read the byte after two turns.
          await nextTurn().then(() => nextTurn());
        }
      },
    });
    // @ts-expect-error Node takes its own streams in a pair, but its types allow only web streams.
    return Duplex.from({ readable: socket, writable }).on("error", () => undefined);
  };
  const message = framed(produce.encode([openProducer]));
  const trailers = await rawCall(http2Over(slowSocket()), produce.path, [message]);
  expect(trailers).toMatchObject({ "grpc-status": "0" });

  // `POST` begins as HTTP/2's `PRI` does.
  const http1 = slowSocket();
  http1.write(
    "POST /v1/demands/jobs/jobs HTTP/1.1\r\nhost: a\r\nconnection: close\r\n" +
      "content-type: application/json\r\ncontent-length: 1\r\n\r\n1",
  );
  expect(await text(http1)).toMatch(/^HTTP\/1.1 20.*"id"/s);
});

test("a sidecar that shuts down closes its streams with UNAVAILABLE", async () => {
  const rig = await streamRig();
  const producer = rig.producer().read();
  await producer.nth("opened");
  await rig.web.server.close();
  expect(await producer.ended).toMatchObject({ status: "UNAVAILABLE", code: "DRAINING" });
});

function numbersOf(entries: readonly { readonly number: bigint }[]): string[] {
  return entries.map(({ number }) => String(number)).toSorted();
}
