import { describe, expect, test } from "vitest";
import type { RawConnection } from "../../../../sidecar/peers/transport/index.ts";
import { MemoryNetwork } from "../../../support/memory-network.ts";
import { FakeTime } from "../../../support/fake-time.ts";

const name = { clusterId: "c", namespace: "n" };

async function connected(delayMs?: (from: string, to: string) => number, headroomBytes = 0) {
  const time = new FakeTime();
  const options = delayMs === undefined ? {} : { delayMs };
  const network = new MemoryNetwork({ timers: time, headroomBytes, ...options });
  const accepted: RawConnection[] = [];
  const listener = await network
    .factoryOf({ ...name, nodeId: "b" })
    .listen({ host: "m", port: 0 }, (connection) => accepted.push(connection));
  const dial = network
    .factoryOf({ ...name, nodeId: "a" })
    .dial({ nodeId: "b", ...listener.address }, new AbortController().signal);
  await time.elapse(1_000);
  const dialled = await dial;
  const [acceptor] = accepted;
  if (acceptor === undefined) throw new Error("nobody accepted");
  const got: number[] = [];
  acceptor.onStream((stream) => stream.onBytes((chunk) => got.push(...chunk)));
  return { time, network, dialled, acceptor, got, stream: dialled.openStream() };
}

describe("MemoryNetwork", () => {
  test("bytes arrive in order even when later ones would travel faster", async () => {
    const delays = [50, 1, 30, 0];
    let next = 0;
    const { time, got, stream } = await connected(() => delays[next++ % delays.length] ?? 0);
    for (let i = 0; i < 8; i++) stream.write(Uint8Array.of(i));
    await time.elapse(200);
    expect(got).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  });

  test("bytes that are written during a partition arrive after it heals", async () => {
    const { time, network, got, stream } = await connected();
    network.halfOpen("a", "b");
    stream.write(Uint8Array.of(1));
    await time.elapse(100);
    expect(got).toEqual([]);
    network.heal("a", "b");
    expect(got).toEqual([1]);
  });

  test("a partition can block one direction only", async () => {
    const { time, network, got, stream, acceptor } = await connected();
    const closes: string[] = [];
    acceptor.onClose(({ reason }) => closes.push(reason));
    network.halfOpen("b", "a", { oneWay: true });
    stream.write(Uint8Array.of(1));
    await time.elapse(10);
    expect(got).toEqual([1]);
    expect(closes).toEqual([]);
  });

  test("a cut closes both sides and notifies each once", async () => {
    const { time, network, dialled, acceptor, stream } = await connected();
    const notified: string[] = [];
    dialled.onClose(() => notified.push("a"));
    acceptor.onClose(() => notified.push("b"));
    stream.onEnd(() => notified.push("stream"));
    network.cut("a", "b");
    network.cut("a", "b");
    await time.elapse(10);
    expect(notified.sort()).toEqual(["a", "b", "stream"]);
    expect(network.connectionCount).toBe(0);
    stream.write(Uint8Array.of(1));
    await time.elapse(10);
  });

  test("only the dialler opens streams", async () => {
    const { acceptor } = await connected();
    expect(() => acceptor.openStream()).toThrow(
      expect.objectContaining({ code: "ACCEPTOR_OPENS_STREAM" }),
    );
  });

  test("a write may overwrite the headroom in front of the given view", async () => {
    const { time, got, stream } = await connected(undefined, 4);
    const buffer = Uint8Array.of(0, 0, 0, 0, 7);
    stream.write(buffer.subarray(4));
    expect([...buffer.subarray(0, 4)]).toEqual([0xee, 0xee, 0xee, 0xee]);
    await time.elapse(10);
    expect(got).toEqual([7]);
  });
});
