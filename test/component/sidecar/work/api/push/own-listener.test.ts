import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { holdPort } from "../../../../../../runtime/loopback-sockets.ts";
import { isAcceptedByOwnUser } from "../../../../../../sidecar/work/api/push/own-listener.ts";
import { reservePort } from "../../../../../support/ports.ts";
import { isRoot, skipUnless } from "../../../../../support/skip-unless.ts";

async function isOwn(port: number): Promise<boolean> {
  const socket = connect({ host: "127.0.0.1", port });
  // A program that is killed before it accepts resets the connection.
  socket.on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  await once(socket, "connect");
  return isAcceptedByOwnUser(socket);
}

test("a listener of the same user is trusted, on an IPv4 or IPv6 address", async () => {
  for (const host of ["127.0.0.1", "::"]) {
    const server = createServer().listen(0, host);
    onTestFinished(() => void server.close());
    await once(server, "listening");
    expect(await isOwn((server.address() as AddressInfo).port)).toBe(true);
  }
});

test("a connection that is not accepted yet is trusted if its listener is", async () => {
  const port = await reservePort();
  const descriptor = await holdPort(port);
  onTestFinished(() => closeSync(descriptor ?? NaN));
  expect(await isOwn(port)).toBe(true);
  expect(await isAcceptedByOwnUser({ remotePort: port, localPort: 1 })).toBe(false);
});

/** A program that listens on a port, or on any when that is 0. */
async function listen(port: number, uid: number): Promise<{ port: number; end: () => unknown }> {
  const code = `require("net").createServer().listen(${String(port)}, "127.0.0.1", function () {
    console.log(this.address().port); });`;
  const program = spawn(process.execPath, ["-e", code], { uid, cwd: "/" });
  onTestFinished(() => void program.kill());
  const [told] = await once(program.stdout, "data");
  const end = async (): Promise<void> => {
    program.kill();
    await once(program, "exit");
  };
  return { port: Number(told), end };
}

skipUnless(isRoot(), "needs root: it runs a program as another user")(
  "a listener of another user",
  () => {
    test("is not trusted", async () => {
      const { port } = await listen(0, 65_534);
      expect(await isOwn(port)).toBe(false);
    });

    test("is not trusted after taking over the port of a trusted program", async () => {
      const { port, end } = await listen(await reservePort(), 0);
      expect(await isOwn(port)).toBe(true);
      await end();
      await listen(port, 65_534);
      expect(await isOwn(port)).toBe(false);
    });
  },
);
