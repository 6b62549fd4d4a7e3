import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { expect, test, vi } from "vitest";
import { Connection } from "../../../../../../sidecar/sessions/api/redis/connection.ts";
import { startRedisFronts } from "../../../../../support/redis-connections.ts";
import { encodeRequest } from "../../../../../support/resp-client.ts";

test("a script's large reply counts as held while it waits for an earlier one", async () => {
  const { rig, one } = await startRedisFronts();
  const change = one.tier.change.bind(one.tier);
  const slow = Promise.withResolvers<void>();
  vi.spyOn(one.tier, "change").mockImplementationOnce((...args) =>
    slow.promise.then(() => change(...args)),
  );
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
  const large = encodeRequest(["EVAL", "return ('x'):rep(1e3):rep(2e3)", 1, "k"]);
  socket.push(encodeRequest(["SET", "slow", 1]) + large);
  await settle();
  expect(connection.heldBytes).toBeGreaterThan(1_900_000);
  slow.resolve();
  await settle();
  expect(connection.heldBytes).toBe(0);
});
