import { once } from "node:events";
import { closeSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  holdPort,
  searchTables,
  socketLookup,
  tcpState,
} from "../../../runtime/loopback-sockets.ts";
import { reservePort } from "../../support/ports.ts";

const owner = process.getuid?.();

async function connected(listenHost: string, dialHost: string) {
  const server = createServer({ allowHalfOpen: true }).listen(0, listenHost);
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const client = connect(port, dialHost);
  const [[accepted]] = (await Promise.all([
    once(server, "connection"),
    once(client, "connect"),
  ])) as [[Socket], unknown];
  onTestFinished(() => {
    for (const socket of [client, accepted]) socket.destroy();
    server.close();
  });
  return { port, client, clientPort: client.localPort ?? 0 };
}

test("the kernel is asked for one socket, so those of other users cost no time", async () => {
  const { port, clientPort } = await connected("127.0.0.1", "127.0.0.1");
  expect(await socketLookup(port, clientPort)).not.toBe(searchTables);
});

describe.each([
  ["the kernel's lookup", socketLookup],
  ["the lookup of sandboxes", async () => searchTables],
])("%s", (_, lookupOf: typeof socketLookup) => {
  test.each([
    ["127.0.0.1", "127.0.0.1"],
    ["0.0.0.0", "127.0.0.1"],
    ["::", "::ffff:127.0.0.1"],
  ])("finds a listener on %s, and both ends of a connection to %s", async (...hosts) => {
    const { port, clientPort } = await connected(...hosts);
    const find = await lookupOf(port, clientPort);
    const end = { state: tcpState.established, owner };
    expect([find(port, clientPort), find(clientPort, port)]).toEqual([end, end]);
    expect(find(port, 0)).toMatchObject({ owner });
  });

  test("gives a closed socket no owner, although Linux lists it as root's", async () => {
    const { port, client, clientPort } = await connected("127.0.0.1", "127.0.0.1");
    const find = await lookupOf(port, clientPort);
    await once(client.destroy(), "close");
    expect(find(clientPort, port)).toEqual({ state: expect.any(Number), owner: undefined });
  });

  test("does not take a listener for a connection that is gone", async () => {
    const { port, clientPort } = await connected("127.0.0.1", "127.0.0.1");
    expect((await lookupOf(port, clientPort))(port, 1)).toBeUndefined();
  });
});

test("a held port cannot be taken until its descriptor is closed", async () => {
  const port = await reservePort();
  const descriptor = await holdPort(port);
  expect(await holdPort(port)).toBeUndefined();
  closeSync(descriptor ?? NaN);
  closeSync((await holdPort(port)) ?? NaN);
});
