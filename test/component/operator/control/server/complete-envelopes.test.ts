import { once } from "node:events";
import { connect, createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import {
  joinUnread,
  UnbufferedRequest,
  completeEnvelopes,
} from "../../../../../operator/control/server/complete-envelopes.ts";

const maxBytes = 50;

function envelope(message: Uint8Array): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

async function joined(bytes: Uint8Array, cuts: readonly number[]): Promise<Buffer[]> {
  const ends = [...cuts.map((cut) => cut % (bytes.length + 1)), bytes.length];
  ends.sort((one, other) => one - other);
  const pieces = async function* () {
    let first = 0;
    for (const end of ends) {
      yield bytes.subarray(first, end);
      first = end;
    }
  };
  const all: Buffer[] = [];
  for await (const piece of completeEnvelopes(pieces(), maxBytes)) all.push(Buffer.from(piece));
  return all;
}

test("messages are passed on complete, however the bytes were split", async () => {
  const messages = fc.array(fc.uint8Array({ maxLength: maxBytes }), { maxLength: 10 });
  await fc.assert(
    fc.property(messages, fc.array(fc.nat()), async (all, cuts) => {
      const envelopes = all.map(envelope);
      const pieces = await joined(Buffer.concat(envelopes), cuts);
      expect(Buffer.concat(pieces)).toEqual(Buffer.concat(envelopes));
      const ends = new Set<number>();
      let end = 0;
      for (const { length } of envelopes) ends.add((end += length));
      end = 0;
      for (const { length } of pieces) expect(ends).toContain((end += length));
    }),
  );
});

test("an oversized message is passed on after its header, so that it can be refused", async () => {
  const bytes = envelope(new Uint8Array(maxBytes + 1));
  const [first] = await joined(bytes, [5]);
  expect(first).toHaveLength(5);
});

test.each(["before", "after"])(
  "unread bytes are joined into one chunk if the stream ends %s the first read",
  async (when) => {
    const stream = new Readable({ read: () => undefined });
    joinUnread(stream);
    for (let sent = 0; sent < 8_000; sent += 1) stream.push(Buffer.from("x"));
    if (when === "before") stream.push(null);
    else stream.once("data", () => stream.push(null));
    const pieces: string[] = [];
    stream.on("data", (piece) => pieces.push(String(piece)));
    await once(stream, "end");
    expect(pieces).toEqual(["x".repeat(8_000)]);
  },
);

test("frames of one byte do not pile up while the reader of a request pauses", async () => {
  const server = createServer({ Http2ServerRequest: UnbufferedRequest }, ({ stream }) => {
    joinUnread(stream);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  onTestFinished(() => {
    client.destroy();
    server.close();
  });
  const sent = client.request({ ":method": "POST" });
  sent.write("x");
  const [request] = (await once(server, "request")) as [UnbufferedRequest];
  const pieces = request[Symbol.asyncIterator]();
  await pieces.next();
  for (let count = 0; count < 500; count += 1) await new Promise((done) => sent.write("x", done));
  await new Promise((done) => client.ping(done));
  expect(request.readableLength + request.stream.readableLength).toBeLessThan(10);
  sent.end();
  let rest = "";
  for await (const piece of pieces) rest += String(piece);
  expect(rest).toBe("x".repeat(500));
});
