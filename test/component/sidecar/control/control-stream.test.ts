import { lookup as systemLookup } from "node:dns";
import { once } from "node:events";
import { createSecureServer } from "node:http2";
import { type AddressInfo, connect, Socket } from "node:net";
import { Worker } from "node:worker_threads";
import { create } from "@bufbuild/protobuf";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import {
  AttachRequestSchema,
  type AttachResponse,
  RefusalCode,
} from "../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { cachedLookup } from "../../../../sidecar/control/cached-lookup.ts";
import {
  ControlStream,
  type ControlStreamOptions,
  type StreamEnd,
} from "../../../../sidecar/control/control-stream.ts";
import { callTimeoutMs } from "../../../../sidecar/sessions/protocol/router.ts";
import { issueLeaf } from "../../../../runtime/identity/certificate.ts";
import { eventually } from "../../../support/eventually.ts";
import { FakeOperator } from "../../../integration/control/fake-operator.ts";
import { TcpProxy } from "../../../support/tcp-proxy.ts";

const hello = create(AttachRequestSchema, { kind: { case: "hello", value: {} } });

async function operatorOf(): Promise<FakeOperator> {
  const operator = await FakeOperator.start();
  onTestFinished(() => operator.stop());
  return operator;
}

interface Opened {
  readonly stream: ControlStream;
  readonly received: AttachResponse[];
  readonly ends: StreamEnd[];
}

function open(operator: FakeOperator, over: Partial<ControlStreamOptions> = {}): Opened {
  const received: AttachResponse[] = [];
  const ends: StreamEnd[] = [];
  const stream = new ControlStream(
    {
      address: operator.address,
      cas: [operator.trustBundlePem],
      token: "test/pod-a/1",
      hello,
      ...over,
    },
    {
      received: (message) => void received.push(message),
      ended: (end) => void ends.push(end),
    },
  );
  onTestFinished(() => {
    stream.close();
  });
  return { stream, received, ends };
}

async function attached(operator: FakeOperator, over?: Partial<ControlStreamOptions>) {
  const opened = open(operator, over);
  await eventually(() => opened.received[0]?.kind.case === "welcome", { what: "Welcome" });
  return opened;
}

/** An address that drops connection requests, because its listener has a full backlog. */
async function unresponsiveAddress(): Promise<string> {
  const listener = new Worker(
    `const server = require("node:net").createServer();
    server.listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => {
      require("node:worker_threads").parentPort.postMessage(server.address().port);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    });`,
    { eval: true },
  );
  const [port] = (await once(listener, "message")) as [number];
  const backlog = [connect(port, "127.0.0.1"), connect(port, "127.0.0.1")];
  onTestFinished(async () => {
    for (const socket of backlog) socket.destroy();
    await listener.terminate();
  });
  await Promise.all(backlog.map((socket) => once(socket, "connect")));
  return `127.0.0.1:${port}`;
}

describe("a control stream", () => {
  it("times out on a deleted pod's address before a session call would time out", async () => {
    const address = await unresponsiveAddress();
    const operator = await operatorOf();
    const setTimeout = vi.spyOn(Socket.prototype, "setTimeout");
    onTestFinished(() => setTimeout.mockRestore());
    const { ends } = open(operator, { address });
    await eventually(() => ends.length === 1);
    expect(setTimeout.mock.calls.find(([ms]) => ms > 0)?.[0]).toBeLessThan(callTimeoutMs);
    expect(ends[0]?.reason).toContain(address);
  });

  it("connects by the operator's last address while DNS does not respond", async () => {
    const operator = await operatorOf();
    let queries = 0;
    const lookup = cachedLookup((_name, options, callback) => {
      if ((queries += 1) === 1) systemLookup("127.0.0.1", options, callback);
    });
    const over = { address: `operator.invalid:${operator.port}`, lookup };
    for (let attempt = 0; attempt < 3; attempt += 1)
      (await attached(operator, over)).stream.close();
    expect(queries, "the second one still holds a thread").toBe(2);
  });

  it("carries messages both ways", async () => {
    const operator = await operatorOf();
    const { stream } = await attached(operator);
    stream.send(
      create(AttachRequestSchema, { kind: { case: "authenticate", value: { token: "t" } } }),
    );
    const far = await eventually(() => operator.stream("pod-a"));
    await eventually(() => far.all("authenticate").length === 1);
  });

  it("closes with the operator's refusal if there is one", async () => {
    const operator = await operatorOf();
    operator.refusal = { code: RefusalCode.TOKEN_REFUSED, message: "another audience" };
    const { ends } = open(operator);
    await eventually(() => ends.length === 1);
    expect(ends[0]?.refusal).toMatchObject({
      code: RefusalCode.TOKEN_REFUSED,
      message: "another audience",
    });
  });

  it("reports its close once when the operator stops", async () => {
    const operator = await operatorOf();
    const { ends } = await attached(operator);
    await operator.stop();
    await eventually(() => ends.length > 0);
    expect(ends).toHaveLength(1);
    expect(ends[0]?.refusal).toBeUndefined();
  });

  it("does not connect to an operator with another CA", async () => {
    const operator = await operatorOf();
    const other = await operatorOf();
    const { ends, received } = open(operator, { cas: [other.trustBundlePem] });
    await eventually(() => ends.length === 1);
    expect(received).toEqual([]);
    expect(operator.streams).toEqual([]);
  });

  it("does not connect to a sidecar, although its certificate is from the same CA", async () => {
    const operator = await operatorOf();
    const name = { clusterId: "test", namespace: "test", nodeId: "pod-b" };
    const validity = { nowMs: Date.now(), validForMs: 3_600_000 };
    const leaf = await issueLeaf(operator.ca, { name, ...validity });
    let requests = 0;
    const impostor = createSecureServer({ cert: leaf.certificatePem, key: leaf.privateKeyPem });
    impostor.on("stream", () => (requests += 1));
    await new Promise<void>((resolve) => impostor.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => void impostor.close());
    const { port } = impostor.address() as AddressInfo;
    const { ends } = open(operator, { address: `127.0.0.1:${String(port)}` });
    await eventually(() => ends.length === 1);
    expect(ends[0]?.reason).toMatch(/altnames|control\.spillway\.dev/);
    expect(requests).toBe(0);
  });

  it("closes a half-open connection when a ping times out", async () => {
    const operator = await operatorOf();
    const [host = "", port = ""] = operator.address.split(":");
    const proxy = await TcpProxy.open({ host, port: Number(port) });
    onTestFinished(() => proxy.close());
    const address = `127.0.0.1:${String(proxy.port)}`;
    const pings = { pingIntervalMs: 100, pingTimeoutMs: 100 };
    const { ends } = await attached(operator, { address, pings });
    proxy.freeze();
    await eventually(() => ends.length === 1, { what: "the end of a half-open stream" });
  });

  it("can be closed while it connects, even if the connection then fails", async () => {
    const operator = await operatorOf();
    const [host = "", port = ""] = operator.address.split(":");
    const proxy = await TcpProxy.open({ host, port: Number(port) });
    onTestFinished(() => proxy.close());
    proxy.freeze();
    const { stream, ends } = open(operator, { address: `127.0.0.1:${String(proxy.port)}` });
    await eventually(() => proxy.connections > 0);
    stream.close();
    proxy.cut();
    await expect(operator.stop()).resolves.toBeUndefined();
    expect(ends).toEqual([]);
  });

  it("closes when a message exceeds the size limit", async () => {
    const operator = await operatorOf();
    const { ends } = await attached(operator);
    const content = new Uint8Array(1_100_000);
    operator.stream("pod-a")?.send({ case: "descriptorSet", value: { hash: "", content } });
    await eventually(() => ends.length === 1);
    expect(ends[0]?.reason).toMatch(/ResourceExhausted/);
  });

  it("closes when a message cannot be encoded, and sends none after it", async () => {
    const operator = await operatorOf();
    const { stream, ends } = await attached(operator);
    const far = await eventually(() => operator.stream("pod-a"));
    const value = { peerAddress: { port: 2 ** 32 } };
    stream.send(create(AttachRequestSchema, { kind: { case: "report", value } }));
    stream.send(create(AttachRequestSchema, { kind: { case: "authenticate", value: {} } }));
    await eventually(() => ends.length === 1 && operator.stream("pod-a") === undefined);
    expect(ends[0]?.reason).toContain("port");
    expect(far.all("authenticate")).toEqual([]);
  });

  it("closes when too many outgoing messages are queued", async () => {
    const operator = await operatorOf();
    const { stream, ends } = await attached(operator);
    for (let index = 0; index < 300; index++) stream.send(hello);
    expect(ends[0]?.reason).toMatch(/256 messages wait/);
  });

  it("sends only the latest of the queue statuses that wait for the operator", async () => {
    const operator = await operatorOf();
    const { stream, ends } = await attached(operator);
    const far = await eventually(() => operator.stream("pod-a"));
    for (let deadJobs = 1; deadJobs <= 300; deadJobs++) {
      const value = { queues: [{ deadJobs }] };
      stream.send(create(AttachRequestSchema, { kind: { case: "queueStatuses", value } }));
    }
    expect(ends).toEqual([]);
    const first = await eventually(() => far.all("queueStatuses")[0]);
    expect(first.queues).toMatchObject([{ deadJobs: 300 }]);
  });

  it("calls no handler after it is closed", async () => {
    const operator = await operatorOf();
    const { stream, ends, received } = await attached(operator);
    const count = received.length;
    stream.close();
    operator.setConfig("pod-a", {});
    await operator.stop();
    expect([ends, received.length]).toEqual([[], count]);
  });
});
