import { createSocket } from "node:dgram";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { reserveDiscoveryPort } from "../../../../../cli/up/supervise/discovery-port.ts";

/** As somebody does who wants the port alone. */
async function takeAlone(port: number): Promise<void> {
  const socket = createSocket({ type: "udp4", reuseAddr: false });
  onTestFinished(() => void socket.close());
  const listening = once(socket, "listening");
  socket.bind({ address: "0.0.0.0", port, exclusive: true });
  await listening;
}

async function hold(random: number) {
  const held = await reserveDiscoveryPort(() => random);
  onTestFinished(() => held.close());
  return held.port;
}

test("a reserved discovery port can be shared, but not bound exclusively", async () => {
  const port = await hold(0.5);
  expect(await hold(0.5)).toBe(port);
  await expect(takeAlone(port)).rejects.toThrow("EADDRINUSE");
});

test("a port of the fallback range that another process has bound is avoided", async () => {
  await takeAlone(7_077).catch(() => undefined);
  await takeAlone(27_500);
  expect(await hold(0.75)).not.toBe(27_500);
});

test("another port is used if the default one is bound exclusively", async () => {
  // Other tests may hold the usual one: then it cannot be taken alone, and there is nothing to see.
  const isTaken = await takeAlone(7_077).then(
    () => true,
    () => false,
  );
  const port = await hold(0.25);
  expect(port).toBe(isTaken ? 22_500 : 7_077);
});
