import { Socket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { portsPerBlock } from "../support/ports.ts";

/** A new copy of the module knows no reservation, like another process, and begins at one block. */
async function reserveAsNewProcess(): Promise<number> {
  vi.resetModules();
  return await (await import("../support/ports.ts")).reservePort();
}

test("two processes never get the same ports, although nobody listens on them", async () => {
  const one = await reserveAsNewProcess();
  const other = await reserveAsNewProcess();
  expect(Math.abs(one - other)).toBeGreaterThanOrEqual(portsPerBlock);
});

test("a block is skipped if another program listens on one of its ports", async () => {
  const bind = vi.spyOn(Socket.prototype, "bind");
  onTestFinished(() => bind.mockRestore());
  const taken = await reserveAsNewProcess();
  const stranger = createServer();
  onTestFinished(() => void stranger.close());
  await once(stranger.listen(taken + portsPerBlock - 1, "127.0.0.1"), "listening");
  // Without its lock, only the listener keeps the block from being reserved again.
  await once((bind.mock.contexts.at(-1) as Socket).close(), "close");
  expect(await reserveAsNewProcess()).not.toBe(taken);
});
