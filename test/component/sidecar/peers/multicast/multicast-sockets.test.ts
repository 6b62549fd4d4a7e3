import { createSocket } from "node:dgram";
import { describe, expect, onTestFinished, test } from "vitest";
import { MulticastError } from "../../../../../sidecar/peers/multicast/multicast-settings.ts";
import type { MulticastPath } from "../../../../../sidecar/peers/multicast/multicast-path.ts";
import {
  type MulticastFailure,
  MulticastSockets,
} from "../../../../../sidecar/peers/multicast/multicast-sockets.ts";
import { eventually } from "../../../../support/eventually.ts";
import { reservePort } from "../../../../support/ports.ts";

const group = { family: 4, address: "239.255.77.77" } as const;
const loopback: MulticastPath = {
  interfaceName: "lo",
  family: 4,
  localAddress: "127.0.0.1",
  interfaceAddress: "127.0.0.1",
};
/** An address that no interface of a machine has (TEST-NET-1, RFC 5737). */
const absent: MulticastPath = {
  interfaceName: "gone0",
  family: 4,
  localAddress: "192.0.2.7",
  interfaceAddress: "192.0.2.7",
};

async function open(sharedPort?: number, address: string = group.address) {
  const port = sharedPort ?? (await reservePort());
  const packets: string[] = [];
  const failures: MulticastFailure[] = [];
  let sentCount = 0;
  const sockets = new MulticastSockets(
    { groups: [{ ...group, address }], port, loopback: true },
    {
      packet: (bytes, from) => packets.push(`${Buffer.from(bytes).toString()} from ${from}`),
      sent: () => {
        sentCount += 1;
      },
      failed: (failure) => failures.push(failure),
    },
  );
  onTestFinished(() => {
    sockets.close();
  });
  return { port, sockets, packets, failures, sentCount: () => sentCount };
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

describe("multicast sockets", () => {
  test("a packet reaches every member, the sender included", async () => {
    const a = await open();
    const b = await open(a.port);
    expect(await a.sockets.setPaths([loopback])).toBe(true);
    await b.sockets.setPaths([loopback]);
    await a.sockets.send(bytes("hello"));
    const heard = ["hello from 127.0.0.1"];
    await eventually(() => expect(a.packets).toEqual(heard));
    await eventually(() => expect(b.packets).toEqual(heard));
    expect(a.sentCount()).toBe(1);
    expect(a.failures).toEqual([]);
  });

  test("two groups on the same port and host do not receive each other's packets", async () => {
    const a = await open();
    const b = await open(a.port, "239.255.77.78");
    for (const { sockets } of [a, b]) await sockets.setPaths([loopback]);
    // A packet of the other group would arrive before the last one of a socket's own.
    await a.sockets.send(bytes("a"));
    await b.sockets.send(bytes("b"));
    await a.sockets.send(bytes("a"));
    await eventually(() => a.packets.length >= 2 && b.packets.length >= 1);
    expect(a.packets).toEqual(["a from 127.0.0.1", "a from 127.0.0.1"]);
    expect(b.packets).toEqual(["b from 127.0.0.1"]);
  });

  test("setting the same paths again changes nothing and reports no failure", async () => {
    const { sockets, failures } = await open();
    await sockets.setPaths([loopback]);
    expect(await sockets.setPaths([loopback])).toBe(false);
    expect(failures).toEqual([]);
    expect(sockets.paths()).toEqual([loopback]);
  });

  test("a path that is gone is closed; when it comes back it works again", async () => {
    const { sockets, packets } = await open();
    await sockets.setPaths([loopback]);
    expect(await sockets.setPaths([])).toBe(true);
    await sockets.send(bytes("lost"));
    expect(await sockets.setPaths([loopback])).toBe(true);
    await sockets.send(bytes("found"));
    await eventually(() => expect(packets).toEqual(["found from 127.0.0.1"]));
  });

  test("a missing interface is reported with its name and error code, and the others work", async () => {
    const { sockets, failures, packets } = await open();
    await sockets.setPaths([absent, loopback]);
    expect(failures).toMatchObject([
      { operation: "join", code: "ENODEV", interfaceName: "gone0" },
      { operation: "bind", code: "EADDRNOTAVAIL", interfaceName: "gone0" },
    ]);
    expect(sockets.paths()).toEqual([loopback]);
    await sockets.send(bytes("still"));
    await eventually(() => expect(packets).toHaveLength(1));
  });

  test("a packet that the kernel refuses is reported, and the socket still works", async () => {
    const { sockets, failures, packets } = await open();
    await sockets.setPaths([loopback]);
    await sockets.send(new Uint8Array(70_000));
    expect(failures).toMatchObject([{ operation: "send", code: "EMSGSIZE", interfaceName: "lo" }]);
    await sockets.send(bytes("after"));
    await eventually(() => expect(packets).toHaveLength(1));
  });

  test("packets beyond the limit of the send queue are refused as QUEUE_FULL", async () => {
    const { sockets, failures, sentCount } = await open();
    await sockets.setPaths([loopback]);
    await Promise.all(Array.from({ length: 2_000 }, () => sockets.send(bytes("flood"))));
    expect(sentCount()).toBe(512);
    expect(failures).toHaveLength(2_000 - 512);
    expect(new Set(failures.map(({ code }) => code))).toEqual(new Set(["QUEUE_FULL"]));
    await sockets.send(bytes("after"));
    expect(sentCount()).toBe(513);
  });

  test("a port that another program holds is BIND_FAILED, naming group and port", async () => {
    const { port, sockets } = await open();
    const holder = createSocket("udp4");
    onTestFinished(() => {
      holder.close();
    });
    await new Promise<void>((resolve) => holder.bind(port, group.address, resolve));
    const error = await sockets.setPaths([loopback]).catch((reason: unknown) => reason);
    expect(error).toBeInstanceOf(MulticastError);
    expect(error).toMatchObject({
      code: "BIND_FAILED",
      message: expect.stringMatching(`239\\.255\\.77\\.77.*${port}.*EADDRINUSE`),
    });
  });

  test("after close nothing is sent, received or thrown", async () => {
    const a = await open();
    const b = await open(a.port);
    await a.sockets.setPaths([loopback]);
    await b.sockets.setPaths([loopback]);
    a.sockets.close();
    a.sockets.close();
    await a.sockets.send(bytes("late"));
    await b.sockets.send(bytes("hello"));
    await eventually(() => expect(b.packets).toHaveLength(1));
    expect(a.packets).toEqual([]);
    expect(a.sockets.paths()).toEqual([]);
  });

  test("closing while paths are being opened leaves none open", async () => {
    const { sockets } = await open();
    const opening = sockets.setPaths([loopback]);
    sockets.close();
    await opening;
    expect(sockets.paths()).toEqual([]);
  });
});
