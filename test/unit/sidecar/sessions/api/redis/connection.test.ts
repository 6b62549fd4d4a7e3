import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { expect, test, vi } from "vitest";
import { Connection } from "../../../../../../sidecar/sessions/api/redis/connection.ts";
import { startRedisFronts } from "./redis-connections.ts";
import { encodeRequest } from "../../../../../support/resp-client.ts";

/** A connection whose client reads every reply at once. */
async function connect() {
  const { rig, one } = await startRedisFronts();
  const socket = new Duplex({ read: () => undefined, write: (_chunk, _encoding, done) => done() });
  const ignore = () => undefined;
  const owner = { onHeld: ignore, onMalformed: ignore, onError: ignore, onBug: ignore };
  const connection = new Connection(
    Object.assign(socket, { setTimeout: ignore }) as unknown as Socket,
    one.newClient(),
    { ...owner, reservedBytes: 0 },
  );
  // Sockets and connections act in `process.nextTick`, which the fake clock does not wait for.
  const tick = () => new Promise((resolve) => process.nextTick(resolve));
  const settle = () =>
    tick()
      .then(() => rig.cluster.time.elapse(500))
      .then(tick);
  return { one, socket, connection, settle };
}

test("a script's large reply counts as held while it waits for an earlier one", async () => {
  const { one, socket, connection, settle } = await connect();
  const change = one.tier.change.bind(one.tier);
  const slow = Promise.withResolvers<void>();
  vi.spyOn(one.tier, "change").mockImplementationOnce((...args) =>
    slow.promise.then(() => change(...args)),
  );
  const large = encodeRequest(["EVAL", "return ('x'):rep(1e3):rep(2e3)", 1, "k"]);
  socket.push(encodeRequest(["SET", "slow", 1]) + large);
  await settle();
  expect(connection.heldBytes).toBeGreaterThan(1_900_000);
  slow.resolve();
  await settle();
  expect(connection.heldBytes).toBe(0);
});

test("after a large reply, a connection runs only as many reads as 4 MiB of such replies", async () => {
  const { one, socket, settle } = await connect();
  await one.send("SET", "large", "a".repeat(262_144));
  socket.push(encodeRequest(["GET", "large"]));
  await settle();
  const change = vi.spyOn(one.tier, "change").mockReturnValue(new Promise(() => undefined));
  socket.push(Array.from({ length: 100 }, (_, at) => encodeRequest(["GET", at])).join(""));
  await settle();
  expect(change).toHaveBeenCalledTimes(16);
});
