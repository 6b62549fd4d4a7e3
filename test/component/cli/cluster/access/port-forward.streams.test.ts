/** The streams of a port forward and of an exec, against a WebSocket that the test plays. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { KubeConfig } from "@kubernetes/client-node";
import { expect, onTestFinished, test } from "vitest";
import { type WebSocket, WebSocketServer } from "ws";
import { execInSidecar, openForward } from "../../../../../cli/cluster/access/port-forward.ts";
import { Credentials } from "../../../../../operator/kubernetes/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const target = { namespace: "shop", pod: "web-0", port: 80 };
const chunk = Buffer.alloc(2 ** 20);

/** It is far more than the kernel buffers for a connection. */
const chunkCount = 100;

function frame(channel: number, data: string | Buffer): Buffer {
  return Buffer.concat([Buffer.of(channel), Buffer.from(data)]);
}

/** An API server that accepts the token in `tokenFile`. */
async function startApiServer() {
  const tokenFile = join(temporaryFolder(), "token");
  const presented: unknown[] = [];
  let token = "";
  const rotate = (next: string): void => writeFileSync(tokenFile, (token = next));
  rotate("first");
  const server = new WebSocketServer({
    host: "127.0.0.1",
    port: 0,
    verifyClient: ({ req }, done) => {
      presented.push(req.headers.authorization);
      done(req.headers.authorization === `Bearer ${token}`, 401);
    },
  });
  await once(server, "listening");
  onTestFinished(() => {
    for (const socket of server.clients) socket.terminate();
    server.close();
  });
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const config = new KubeConfig();
  config.loadFromClusterAndUser(
    { name: "c", server: address, skipTLSVerify: true },
    { name: "u", authProvider: { name: "tokenFile", config: { tokenFile } } },
  );
  const accepted = async () => ((await once(server, "connection")) as [WebSocket])[0];
  return { credentials: new Credentials(config), accepted, rotate, presented };
}

async function startForward() {
  const { credentials, accepted } = await startApiServer();
  const [pod, stream] = await Promise.all([accepted(), openForward(credentials, target)]);
  onTestFinished(() => void stream.destroy());
  for (const channel of [0, 1]) pod.send(frame(channel, Buffer.of(80, 0)));
  return { pod, stream };
}

/** Sends one chunk after the other. @returns how many have left, once they stop leaving. */
async function sendUntilBlocked(send: (data: Buffer, sent: () => void) => void): Promise<number> {
  let [count, idleTurns] = [0, 0];
  const next = (): void =>
    send(chunk, () => {
      idleTurns = 0;
      if (++count < chunkCount) next();
    });
  next();
  await eventually(() => ++idleTurns > 20);
  return count;
}

test("a port forward stops reading from the pod until its reader goes on", async () => {
  const { pod, stream } = await startForward();
  const sentCount = await sendUntilBlocked((data, sent) => pod.send(frame(0, data), sent));
  expect(sentCount).toBeLessThan(chunkCount / 2);
  let readBytes = 0;
  stream.on("data", (data: Buffer) => (readBytes += data.length));
  await eventually(() => readBytes === chunkCount * chunk.length);
});

test("a port forward holds its writer back until the pod reads", async () => {
  const { pod, stream } = await startForward();
  let readBytes = 0;
  pod.on("message", (data: Buffer) => (readBytes += data.length - 1)).pause();
  const sentCount = await sendUntilBlocked((data, sent) => stream.write(data, sent));
  expect(sentCount).toBeLessThan(chunkCount / 2);
  pod.resume();
  await eventually(() => readBytes === chunkCount * chunk.length);
});

test("a port forward fails if the pod ends while a writer waits", async () => {
  const { pod, stream } = await startForward();
  pod.pause();
  await sendUntilBlocked((data, sent) => stream.write(data, sent));
  pod.terminate();
  expect(await once(stream, "error")).toMatchObject([{ code: "FORWARD_FAILED" }]);
});

test("a port forward that is destroyed closes its WebSocket", async () => {
  const { pod, stream } = await startForward();
  stream.destroy();
  await once(pod, "close");
});

test("a port forward ignores empty messages and unknown channels", async () => {
  const { pod, stream } = await startForward();
  for (const message of [Buffer.of(), frame(7, "x"), frame(255, "\x01"), frame(0, "data")]) {
    pod.send(message);
  }
  pod.close();
  expect(await text(stream.iterator({ destroyOnReturn: false }))).toBe("data");
});

test("a port forward fails with the reason of an abnormal close", async () => {
  const { pod, stream } = await startForward();
  pod.close(1_011, "the node restarts");
  await expect(text(stream)).rejects.toMatchObject({
    code: "FORWARD_FAILED",
    message: expect.stringContaining("the node restarts"),
  });
});

test("a port forward works with a rotated token after one 401", async () => {
  const { credentials, rotate, presented } = await startApiServer();
  await credentials.authenticate();
  rotate("second");
  const stream = await openForward(credentials, target);
  stream.destroy();
  expect(presented).toEqual(["Bearer first", "Bearer second"]);
});

test.each([
  ["its output", [frame(1, "to"), frame(9, "x"), frame(1, "ken"), frame(3, "{}")], "token", ""],
  ["its errors", [frame(2, "no file\n"), frame(3, '{"message":"exit 1"}')], "", "no file"],
  ["the kubelet's message", [frame(3, '{"message":"exit 1"}')], "", "exit 1"],
  ["the start of a long output", [frame(1, "x".repeat(70_000))], "x".repeat(65_536), ""],
])("an exec returns %s", async (_, messages, stdout, failure) => {
  const { credentials, accepted } = await startApiServer();
  const output = execInSidecar(credentials, target, ["node", "token.js"]);
  const pod = await accepted();
  for (const message of messages) pod.send(message);
  pod.close();
  expect(await output).toEqual({ stdout, failure });
});
