import * as fc from "fast-check";
import { describe, expect, type MockInstance, test, vi } from "vitest";
import { silentLogger } from "../../../../../runtime/index.ts";
import {
  ConnectionManager,
  type PeerConnection,
  TransportError,
} from "../../../../../sidecar/peers/transport/index.ts";
import { MemoryNetwork } from "../../../../support/memory-network.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

function node(network: MemoryNetwork, time: FakeTime, nodeId: string) {
  const name = { clusterId: "c", namespace: "n", nodeId };
  const transport = new ConnectionManager(
    {
      factory: network.factoryOf(name),
      clock: time,
      timers: time,
      ticks: time,
      logger: silentLogger,
    },
    { local: { ...name, incarnation: 1 } },
  );
  const seen = new Set<PeerConnection>();
  transport.onConnection((connection) => seen.add(connection));
  return { transport, seen, address: { host: "m", port: nodeId === "a" ? 1 : 2 } };
}

describe("ConnectionManager", () => {
  test("keeps the same connection on both nodes when both dial, whatever the timing", async () => {
    const delay = fc.nat(40);
    await fc.assert(
      fc.property(delay, delay, delay, delay, async (there, back, startA, startB) => {
        const time = new FakeTime();
        const network = new MemoryNetwork({
          timers: time,
          delayMs: (from) => (from === "a" ? there : back),
        });
        const a = node(network, time, "a");
        const b = node(network, time, "b");
        await a.transport.listen(a.address);
        await b.transport.listen(b.address);
        const got: PeerConnection[] = [];
        const note = (connection: PeerConnection): void => {
          got.push(connection);
        };
        time.after(startA, () => {
          void a.transport.dial({ nodeId: "b", ...b.address }).then(note);
        });
        time.after(startB, () => {
          void b.transport.dial({ nodeId: "a", ...a.address }).then(note);
        });
        await time.elapse(3_000);
        expect(got).toHaveLength(2);
        const atA = a.transport.connections();
        const atB = b.transport.connections();
        expect([atA.length, atB.length]).toEqual([1, 1]);
        expect(atA[0]?.dialled).toBe(atB[0]?.dialled === false);
        expect(network.connectionCount).toBe(1);
        await Promise.all([
          a.transport.close("over"),
          b.transport.close("over"),
          time.elapse(3_000),
        ]);
        expect(network.connectionCount).toBe(0);
        expect(time.timerCount).toBe(0);
      }),
      { numRuns: 60 },
    );
  });

  test("does not buffer bytes that arrive on a stream after its connection has closed", async () => {
    const time = new FakeTime();
    const network = new MemoryNetwork({ timers: time, delayMs: () => 1 });
    const factory = network.factoryOf({ clusterId: "c", namespace: "n", nodeId: "b" });
    const readers: MockInstance[] = [];
    const listen = factory.listen.bind(factory);
    vi.spyOn(factory, "listen").mockImplementation((address, accept) =>
      listen(address, (raw) => {
        const onStream = raw.onStream.bind(raw);
        vi.spyOn(raw, "onStream").mockImplementation((listener) => {
          onStream((stream) => {
            readers.push(vi.spyOn(stream, "onBytes"));
            listener(stream);
          });
        });
        accept(raw);
      }),
    );
    const components = { factory, clock: time, timers: time, ticks: time, logger: silentLogger };
    const local = { clusterId: "c", namespace: "n", nodeId: "b", incarnation: 1 };
    await new ConnectionManager(components, { local }).listen({ host: "m", port: 2 });
    const rogue = network.factoryOf({ clusterId: "c", namespace: "n", nodeId: "rogue" });
    const target = { nodeId: "b", host: "m", port: 2 };
    const dialled = rogue.dial(target, new AbortController().signal);
    await time.elapse(10);
    const raw = await dialled;
    // No opening, which ends the connection; the connection stays for its last words.
    for (let stream = 0; stream < 3; stream += 1)
      raw.openStream().write(new Uint8Array(8).fill(255));
    await time.elapse(10);
    expect(readers).toHaveLength(3);
    for (const reader of readers) expect(reader).toHaveBeenCalledOnce();
  });

  test("connects or fails with a code, and leaks nothing, wherever the handshake is cut", async () => {
    await fc.assert(
      fc.property(fc.nat(14), fc.boolean(), async (cutAtMs, freeze) => {
        const time = new FakeTime();
        const network = new MemoryNetwork({ timers: time, delayMs: () => 2 });
        const a = node(network, time, "a");
        const b = node(network, time, "b");
        await b.transport.listen(b.address);
        let outcome = "none";
        a.transport.dial({ nodeId: "b", ...b.address }).then(
          () => (outcome = "session"),
          (error: unknown) => {
            if (error instanceof TransportError) outcome = error.code;
          },
        );
        await time.elapse(cutAtMs);
        if (freeze) network.halfOpen("a", "b");
        else network.cut("a", "b");
        await time.elapse(6_000);
        expect(["session", "DIAL_FAILED", "OPEN_TIMEOUT"]).toContain(outcome);
        if (freeze || outcome !== "session") {
          expect([a.transport.connections(), b.transport.connections()]).toEqual([[], []]);
        }
        network.heal("a", "b");
        await Promise.all([
          a.transport.close("over"),
          b.transport.close("over"),
          time.elapse(6_000),
        ]);
        expect(network.connectionCount).toBe(0);
        expect(time.timerCount).toBe(0);
      }),
    );
  });

  test("fails with LISTEN_FAILED if the address is in use", async () => {
    const time = new FakeTime();
    const network = new MemoryNetwork({ timers: time });
    const a = node(network, time, "a");
    await a.transport.listen(a.address);
    await expect(a.transport.listen(a.address)).rejects.toMatchObject({ code: "LISTEN_FAILED" });
  });
});
