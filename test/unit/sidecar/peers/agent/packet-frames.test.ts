import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  packetFrame,
  PacketReader,
  heartbeatFrame,
} from "../../../../../sidecar/peers/agent/packet-frames.ts";

function reader() {
  const packets: Uint8Array[] = [];
  let signs = 0;
  const engine = new PacketReader({
    packet: (bytes) => packets.push(bytes),
    heartbeat: () => {
      signs += 1;
    },
  });
  return { engine, packets, signs: () => signs };
}

test("packet frames round-trip however the bytes are split", async () => {
  const packet = fc.uint8Array({ minLength: 1, maxLength: 1_200 });
  await fc.assert(
    fc.property(
      fc.array(packet, { maxLength: 5 }),
      fc.integer({ min: 1, max: 700 }),
      (all, cut) => {
        const { engine, packets, signs } = reader();
        const bytes = Buffer.concat([...all.map(packetFrame), heartbeatFrame()]);
        for (let at = 0; at < bytes.length; at += cut) {
          expect(engine.push(bytes.subarray(at, at + cut))).toBeUndefined();
        }
        expect(packets.map((it) => Buffer.from(it))).toEqual(all.map((it) => Buffer.from(it)));
        expect(signs()).toBe(1);
      },
    ),
  );
});

test("a packet of more than 1,200 bytes stops the reader with an error", () => {
  expect(reader().engine.push(packetFrame(new Uint8Array(1_201)))).toMatch(/1203 bytes/);
});

test("a frame of another type is skipped", () => {
  const { engine, packets } = reader();
  const other = packetFrame(Uint8Array.of(1)).slice();
  other[4] = 200;
  expect(engine.push(other)).toBeUndefined();
  expect(packets).toEqual([]);
});

test("the packet reader never throws or delivers an oversized packet, for any input", async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 3_000 }), { maxLength: 5 }), (chunks) => {
      const { engine, packets } = reader();
      for (const chunk of chunks) engine.push(chunk);
      expect(packets.every(({ length }) => length <= 1_200)).toBe(true);
    }),
  );
});
