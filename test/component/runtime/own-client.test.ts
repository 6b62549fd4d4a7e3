import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { isFromSameUser } from "../../../runtime/own-client.ts";
import { isRoot, skipUnless } from "../../support/skip-unless.ts";

async function accepted(dial: (port: number) => unknown): Promise<Socket> {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const connection = once(server, "connection");
  dial((server.address() as AddressInfo).port);
  const [socket] = (await connection) as [Socket];
  onTestFinished(() => void socket.destroy());
  return socket;
}

test("a client of the same user is recognized only from 127.0.0.1", async () => {
  const from = (localAddress: string) => (port: number) => {
    const socket = connect({ port, host: "127.0.0.1", localAddress });
    onTestFinished(() => void socket.destroy());
  };
  expect(await isFromSameUser(await accepted(from("127.0.0.1")))).toBe(true);
  expect(await isFromSameUser(await accepted(from("127.0.0.2")))).toBe(false);
});

test("a client of the same user is recognized on an IPv6 socket, as Java uses", async () => {
  const socket = await accepted((port) => {
    const client = connect({ port, host: "::ffff:127.0.0.1" });
    onTestFinished(() => void client.destroy());
  });
  expect(await isFromSameUser(socket)).toBe(true);
});

test("a client that has closed its socket is not recognized, not even by root", async () => {
  let client: Socket | undefined;
  const socket = await accepted((port) => (client = connect(port, "127.0.0.1")));
  const { remoteAddress, remotePort, localPort } = socket;
  client?.destroy();
  expect(await isFromSameUser({ remoteAddress, remotePort, localPort })).toBe(false);
});

skipUnless(isRoot(), "needs root: it runs a program as another user")(
  "a client of another user",
  () => {
    test("is not recognized as the same user", async () => {
      const socket = await accepted((port) => {
        const code = `require("net").connect(${port.toString()}, "127.0.0.1")`;
        const program = spawn(process.execPath, ["-e", code], { uid: 12_345, cwd: "/" });
        onTestFinished(() => void program.kill());
      });
      expect(await isFromSameUser(socket)).toBe(false);
    });
  },
);
