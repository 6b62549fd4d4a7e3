import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { EagerSocket } from "../../../../../clients/typescript/sidecar-backend/eager-socket.ts";
import { eventually } from "../../../../support/eventually.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

/** It is more than the kernel buffers. */
const largeBytes = 8_000_000;

/** The far end reads nothing until it is resumed. */
async function connected(): Promise<{ near: EagerSocket; far: Socket }> {
  const path = join(temporaryFolder(), "socket");
  const server = createServer({ pauseOnConnect: true }).listen(path);
  await once(server, "listening");
  const near = new EagerSocket(path);
  const [far] = (await once(server, "connection")) as [Socket];
  onTestFinished(() => {
    near.destroy();
    far.destroy();
    server.close();
  });
  return { near, far };
}

test("a write finishes at once, but `afterWrites` waits until the peer has taken it", async () => {
  const { near, far } = await connected();
  await new Promise((resolve) => near.write(Buffer.alloc(largeBytes), resolve));
  let hasLeft = false;
  near.afterWrites(() => (hasLeft = true));
  far.write("a round trip");
  await once(near, "data");
  expect(hasLeft).toBe(false);
  far.resume();
  await eventually(() => hasLeft);
});

test("`afterWrites` calls back when the socket is destroyed", async () => {
  const { near } = await connected();
  near.write(Buffer.alloc(largeBytes));
  const calledBack = new Promise((resolve) => near.afterWrites(() => resolve(true)));
  near.destroy();
  expect(await calledBack).toBe(true);
});

test("bytes that wait for their reader are not overwritten by later reads", async () => {
  const { near, far } = await connected();
  const sent = Buffer.concat([1, 2, 3, 4].map((it) => Buffer.alloc(300_001, it)));
  far.end(sent);
  await eventually(() => near.readableLength === sent.length);
  expect(sent.equals(near.read(sent.length) as Buffer)).toBe(true);
});
