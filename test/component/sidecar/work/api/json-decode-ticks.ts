/** Records in which ticks of the event loop payloads are decoded to JSON. */
import { vi } from "vitest";
import type { NodeRig } from "../../../../support/node-rig.ts";

/** @returns a list that gets the tick number of each payload that is decoded from now on. */
export function recordDecodeTicks(node: NodeRig): readonly number[] {
  const codec = node.work.contractOf("capability", "resizer")?.request;
  if (codec === undefined) throw new Error("no contract");
  const decode = codec.decodeToJson.bind(codec);
  const ticks: number[] = [];
  let tick = 0;
  vi.spyOn(codec, "decodeToJson").mockImplementation((binary) => {
    ticks.push(tick);
    setImmediate(() => (tick += 1));
    return decode(binary);
  });
  return ticks;
}

/** A payload that is long enough to take a while. */
export const longPayload = Uint8Array.from([0x0a, 0x88, 0x27, ...Array<number>(5_000).fill(0x61)]);

/** A payload of 2 MiB whose JSON has 12 MiB. */
export function escapedPayload(): Uint8Array {
  return Buffer.concat([Buffer.from([0x0a, 0x80, 0x80, 0x80, 1]), Buffer.alloc(2 ** 21, 1)]);
}
