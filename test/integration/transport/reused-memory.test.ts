/**
 * The WebTransport package resolves its promises before a buffer is free (package-defects.test.ts).
 * We reuse a send buffer after our stream's write callback, so that callback must be reliable.
 */
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { CarrierPair } from "./connection-pair.ts";

test("a buffer reused after the stream's write callback arrives uncorrupted", async () => {
  const pair = await CarrierPair.open();
  onTestFinished(() => {
    pair.close();
  });
  const { near, streams } = pair;
  const stream = near.openStream();
  const [far] = await streams();
  // Above the stream's window of 4 MiB: each write waits for it and goes out in parts.
  const sizeBytes = 6 * 1024 * 1024;
  const rounds = 4;
  const received: Uint8Array[] = [];
  far?.onBytes((chunk) => received.push(Uint8Array.from(chunk)));
  const buffer = new Uint8Array(32 + sizeBytes).subarray(32);
  for (let round = 0; round < rounds; round += 1) {
    await new Promise<void>((resolve, reject) => {
      stream.write(buffer.fill(round), (error) => {
        if (error === undefined || error === null) resolve();
        else reject(error);
      });
    });
    buffer.fill(0xff);
  }
  const all = () => received.reduce((sum, one) => sum + one.length, 0);
  await eventually(() => all() === rounds * sizeBytes);
  const bytes = Buffer.concat(received);
  for (let round = 0; round < rounds; round += 1) {
    const wrong = bytes
      .subarray(round * sizeBytes, (round + 1) * sizeBytes)
      .findIndex((byte) => byte !== round);
    expect(wrong).toBe(-1);
  }
});
