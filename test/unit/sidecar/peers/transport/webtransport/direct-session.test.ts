import { findPackageJSON } from "node:module";
import { PassThrough } from "node:stream";
import { beforeAll, beforeEach, describe, expect, it } from "vitest";
import {
  capsuleType,
  encodeCapsule,
  maxDataHeaderBytes,
  writeDataHeader,
} from "../../../../../../sidecar/peers/transport/webtransport/capsule.ts";
import type { DirectStream } from "../../../../../../sidecar/peers/transport/webtransport/direct-stream.ts";
import {
  DirectSession,
  maxStreams,
  maxHttp2Writes,
} from "../../../../../../sidecar/peers/transport/webtransport/direct-session.ts";

type Maker = new (options: object) => object;
let Session: Maker;
let Parser: Maker;
let Face: Maker;

/** The package's real session and parser, over a stream whose writes are written down. */
beforeAll(async () => {
  const manifest = findPackageJSON("@fails-components/webtransport", import.meta.url) ?? "";
  const load = async (path: string, name: string): Promise<Maker> => {
    const module = (await import(manifest.replace("package.json", `lib/${path}`))) as object;
    return Reflect.get(module, name) as Maker;
  };
  Session = await load("http2/session.js", "Http2WebTransportSession");
  Parser = await load("http2/node/capsuleparser.js", "Http2CapsuleParser");
  Face = await load("session.js", "HttpWTSession");
});

/** The inside that a test looks at. */
interface Native {
  readonly capsParser: {
    readonly wtstreams: Map<bigint, object>;
    readonly scheduler: { readonly streamToGroupMap_: object };
  };
}

class Rig {
  readonly written: Buffer[] = [];
  readonly unfinished: (() => void)[] = [];
  readonly faults: string[] = [];
  readonly streams: DirectStream[] = [];
  readonly stream = new PassThrough();
  readonly native: Native;
  readonly session: DirectSession;
  pendingBytes = 0;

  constructor(isclient: boolean, windowBytes = 64) {
    const { stream } = this;
    stream.write = ((chunk: Uint8Array, done?: () => void) => {
      if (done !== undefined) this.unfinished.push(done);
      this.written.push(Buffer.from(chunk));
      return true;
    }) as typeof stream.write;
    Object.defineProperty(stream, "writableLength", { get: () => this.pendingBytes });
    const windows = {
      initialStreamSendWindowOffsetBidi: windowBytes,
      initialStreamSendWindowOffsetUnidi: windowBytes,
      initialStreamReceiveWindowOffset: windowBytes,
      streamShouldAutoTuneReceiveWindow: true,
      streamReceiveWindowSizeLimit: windowBytes,
    };
    const object = new Session({
      stream,
      isclient,
      createParser: (nativesession: object) =>
        new Parser({ ...windows, stream, nativesession, isclient }),
      sendWindowOffset: 4 * windowBytes,
      receiveWindowOffset: 4 * windowBytes,
      shouldAutoTuneReceiveWindow: true,
      receiveWindowSizeLimit: 4 * windowBytes,
      initialBidirectionalSendStreams: 1_000,
      initialBidirectionalReceiveStreams: 1_000,
      initialUnidirectionalSendStreams: 1_000,
      initialUnidirectionalReceiveStreams: 1_000,
    });
    const face = new Face({ object, parentobj: {} }) as { closed: Promise<unknown> };
    face.closed.catch(() => undefined);
    this.native = object as Native;
    this.session = new DirectSession(object, isclient, {
      stream: (stream) => this.streams.push(stream),
      fault: (reason) => this.faults.push(reason),
      peerClosed: () => undefined,
    });
  }

  /** What the peer sends. */
  receive(...chunks: Uint8Array[]): void {
    this.stream.emit("data", Buffer.concat(chunks));
  }

  /** Everything that was written since the last call. */
  sent(): Buffer {
    return Buffer.concat(this.written.splice(0));
  }
}

function data(id: number, payload: Uint8Array): Buffer {
  const header = Buffer.alloc(maxDataHeaderBytes);
  const end = writeDataHeader(header, 0, { id, payloadBytes: payload.length });
  return Buffer.concat([header.subarray(0, end), payload]);
}

/** Bytes with free room before them, and room that shows what was written into it. */
function roomy(payload: Uint8Array): Uint8Array {
  const whole = new Uint8Array(maxDataHeaderBytes + payload.length).fill(0xee);
  whole.set(payload, maxDataHeaderBytes);
  return whole.subarray(maxDataHeaderBytes);
}

describe("sending on a DirectSession", () => {
  let rig: Rig;
  let stream: DirectStream;
  beforeEach(() => {
    rig = new Rig(true);
    stream = rig.session.openStream();
  });

  it("opens a stream with the same bytes as the WebTransport package", () => {
    expect(rig.sent()).toEqual(Buffer.from([0x99, 0x0b, 0x4d, 0x3b, 1, 1]));
    expect(stream.id).toBe(1);
  });

  it("writes header and payload in one write, with the header in the payload's headroom", () => {
    rig.sent();
    const bytes = roomy(Buffer.from("abc"));
    stream.write(bytes);
    expect(rig.written).toHaveLength(1);
    expect(rig.sent()).toEqual(data(1, Buffer.from("abc")));
    const room = Buffer.from(bytes.buffer, 0, maxDataHeaderBytes);
    expect(room.subarray(0, maxDataHeaderBytes - 6).every((byte) => byte === 0xee)).toBe(true);
  });

  it("sends what fits the stream's window, and the rest when the peer raises the limit", () => {
    rig.sent();
    stream.write(roomy(Buffer.alloc(100, 1)));
    stream.write(roomy(Buffer.alloc(10, 2)));
    expect(rig.sent()).toEqual(data(1, Buffer.alloc(64, 1)));
    expect(stream.bufferedBytes).toBe(46);
    rig.receive(encodeCapsule(capsuleType.maxStreamData, [1, 80]));
    expect(rig.sent()).toEqual(data(1, Buffer.alloc(16, 1)));
    rig.receive(encodeCapsule(capsuleType.maxStreamData, [1, 200]));
    expect(rig.sent()).toEqual(
      Buffer.concat([data(1, Buffer.alloc(20, 1)), data(1, Buffer.alloc(10, 2))]),
    );
    expect(stream.bufferedBytes).toBe(0);
  });

  it("does not overwrite the sent part of a split write with the header of the rest", () => {
    rig.sent();
    const bytes = roomy(Buffer.alloc(100, 1));
    stream.write(bytes);
    rig.receive(encodeCapsule(capsuleType.maxStreamData, [1, 200]));
    expect(bytes.every((byte) => byte === 1)).toBe(true);
  });

  it("respects the session's window across all streams", () => {
    const others = Array.from({ length: 4 }, () => rig.session.openStream());
    rig.sent();
    for (const other of others) other.write(roomy(Buffer.alloc(64, 3)));
    stream.write(roomy(Buffer.alloc(5, 4)));
    expect(rig.written).toHaveLength(4);
    expect(stream.bufferedBytes).toBe(5);
    rig.sent();
    rig.receive(encodeCapsule(capsuleType.maxData, [300]));
    expect(rig.sent()).toEqual(data(1, Buffer.alloc(5, 4)));
  });

  it("queues while the HTTP/2 stream is full, and resumes on drain", () => {
    rig.sent();
    rig.pendingBytes = 2 * 1024 * 1024;
    stream.write(roomy(Buffer.from("later")));
    expect(rig.sent()).toHaveLength(0);
    rig.pendingBytes = 0;
    rig.stream.emit("drain");
    expect(rig.sent()).toEqual(data(1, Buffer.from("later")));
  });

  it.each([
    ["the stream", 64],
    ["HTTP/2", 1_000_000],
  ])("retains few slabs while a peer keeps the window of %s closed", (_what, windowBytes) => {
    const near = new Rig(true, windowBytes);
    const far = new Rig(false, 1_000_000);
    const shut = near.session.openStream();
    const pongs = Array.from({ length: 8_000 }, (_, index) => Buffer.alloc(10, index));
    let keptCount = pongs.length;
    for (const pong of pongs.map(roomy)) {
      shut.write(pong, () => {
        keptCount -= 1;
        pong.fill(0);
      });
    }
    expect(keptCount).toBeLessThanOrEqual(maxHttp2Writes);
    near.receive(encodeCapsule(capsuleType.maxStreamData, [1, 1_000_000]));
    near.receive(encodeCapsule(capsuleType.maxData, [1_000_000]));
    for (const done of near.unfinished) done();
    expect(keptCount).toBe(0);
    far.receive(near.sent());
    const received: Uint8Array[] = [];
    far.streams[0]?.onBytes((chunk) => received.push(chunk));
    expect(Buffer.concat(received).equals(Buffer.concat(pongs))).toBe(true);
  });

  it("drops writes after the session has closed", () => {
    rig.sent();
    rig.session.end();
    stream.write(roomy(Buffer.from("abc")));
    expect(rig.sent()).toHaveLength(0);
    expect(stream.bufferedBytes).toBe(0);
    expect(() => rig.session.openStream()).toThrow(expect.objectContaining({ code: "CLOSED" }));
  });

  it("opens 64 streams at most", () => {
    for (let count = 1; count < maxStreams; count += 1) rig.session.openStream();
    expect(() => rig.session.openStream()).toThrow(
      expect.objectContaining({ code: "TOO_MANY_STREAMS" }),
    );
  });
});

describe("receiving on a DirectSession", () => {
  it("passes views of the chunk to the sink synchronously", () => {
    const rig = new Rig(false);
    const chunk = data(1, Buffer.from("abc"));
    rig.stream.emit("data", data(1, Buffer.alloc(0)));
    const views: Uint8Array[] = [];
    rig.streams[0]?.onBytes((bytes) => views.push(bytes));
    rig.stream.emit("data", chunk);
    expect(Buffer.concat(views).toString()).toBe("abc");
    expect(views[0]?.buffer).toBe(chunk.buffer);
  });

  it("buffers copies until a sink is attached, and grants no credit for them before", () => {
    const rig = new Rig(false);
    const chunk = data(1, Buffer.alloc(64, 7));
    rig.receive(chunk);
    chunk.fill(0);
    expect(rig.sent()).toHaveLength(0);
    const bytes: number[] = [];
    rig.streams[0]?.onBytes((view) => bytes.push(...view));
    expect(bytes).toEqual(Array<number>(64).fill(7));
    expect(rig.sent()).toEqual(Buffer.from(encodeCapsule(capsuleType.maxStreamData, [1, 128])));
  });

  it("grants session credit once half of the window is consumed, across all streams", () => {
    const rig = new Rig(false);
    for (const id of [1, 5, 9]) {
      rig.receive(data(id, Buffer.alloc(44)));
      rig.streams.at(-1)?.onBytes(() => undefined);
    }
    const limit = Buffer.from(encodeCapsule(capsuleType.maxData, [3 * 44 + 256]));
    expect(rig.sent().includes(limit)).toBe(true);
  });

  it("reports a fault when a stream's or the session's window is exceeded", () => {
    const stream = new Rig(false);
    stream.receive(data(1, Buffer.alloc(65)));
    expect(stream.faults).toEqual([expect.stringContaining("window")]);
    const session = new Rig(false);
    for (const id of [1, 5, 9, 13, 17]) session.receive(data(id, Buffer.alloc(60)));
    expect(session.faults).toEqual([expect.stringContaining("window")]);
  });

  it("tolerates bytes for a closed stream, and counts them against the session's window", () => {
    const rig = new Rig(false);
    rig.receive(encodeCapsule(capsuleType.streamDataEnd, [1]));
    for (let count = 0; count < 5; count += 1) rig.receive(data(1, Buffer.alloc(60)));
    expect(rig.faults).toEqual([]);
    const limit = Buffer.from(encodeCapsule(capsuleType.maxData, [180 + 256]));
    expect(rig.sent().includes(limit)).toBe(true);
  });

  it.each([
    ["a stream out of order", false, data(5, Buffer.from("x"))],
    ["a unidirectional stream", false, data(3, Buffer.from("x"))],
    ["a stream that the acceptor opened", true, data(0, Buffer.from("x"))],
  ])("refuses %s", (_case, isclient, bytes) => {
    const rig = new Rig(isclient);
    rig.receive(bytes);
    expect(rig.faults).toHaveLength(1);
    expect(rig.streams).toEqual([]);
  });
});

describe("a WebTransport stream", () => {
  it.each([
    ["its last capsule", capsuleType.streamDataEnd],
    ["a reset", capsuleType.resetStream],
    ["a peer that wants no more", capsuleType.stopSending],
  ])("is closed by %s, and removed from both maps of the package", (_case, type) => {
    const rig = new Rig(false);
    rig.receive(data(1, Buffer.from("x")));
    let ends = 0;
    rig.streams[0]?.onEnd(() => {
      ends += 1;
    });
    expect(rig.native.capsParser.wtstreams.size).toBe(1);
    rig.receive(encodeCapsule(type, type === capsuleType.streamDataEnd ? [1] : [1, 0]));
    expect(ends).toBe(1);
    expect(rig.native.capsParser.wtstreams.size).toBe(0);
    expect(Object.keys(rig.native.capsParser.scheduler.streamToGroupMap_)).toEqual([]);
  });

  it("calls an onEnd listener that is added after it has closed", () => {
    const rig = new Rig(true);
    const stream = rig.session.openStream();
    rig.session.end();
    let ended = false;
    stream.onEnd(() => {
      ended = true;
    });
    expect(ended).toBe(true);
  });
});

describe("a client that numbers its streams as the draft does", () => {
  it("opens 0 and 4, and is sent nothing but the responses on them", () => {
    const rig = new Rig(false);
    rig.receive(data(0, Buffer.from("a")), data(4, Buffer.from("b")));
    for (const stream of rig.streams) stream.write(roomy(Buffer.from("c")));
    expect(rig.faults).toEqual([]);
    expect(rig.sent()).toEqual(Buffer.concat([0, 4].map((id) => data(id, Buffer.from("c")))));
  });

  it.each([
    [14, 0x3b, 0x3c],
    [15, 0x3c, 0x3b],
  ])("is served with the FIN bit of draft %i in both directions", (_draft, more, fin) => {
    const capsule = (type: number, text: string) =>
      Buffer.concat([Buffer.from([0x99, 0x0b, 0x4d, type, 1 + text.length, 0]), Buffer.from(text)]);
    const rig = new Rig(false);
    const events = [] as string[];
    rig.receive(capsule(more, "a"));
    const [stream] = rig.streams;
    stream?.onBytes((bytes) => events.push(Buffer.from(bytes).toString()));
    stream?.onEnd(() => events.push("end"));
    stream?.write(roomy(Buffer.from("response")));
    rig.receive(capsule(more, "b"), capsule(fin, "c"));
    expect([rig.faults, events]).toEqual([[], ["a", "b", "c", "end"]]);
    expect(rig.sent()).toEqual(capsule(more, "response"));
  });

  it("cannot reopen a closed stream, which the package no longer tracks", () => {
    const rig = new Rig(false);
    const chunk = data(0, Buffer.from("a"));
    rig.receive(chunk, encodeCapsule(capsuleType.streamDataEnd, [0]), chunk);
    expect([rig.faults, rig.streams.length]).toEqual([[], 1]);
    expect(rig.native.capsParser.wtstreams.size).toBe(0);
  });

  it.each([
    [0, 1],
    [1, 0],
  ])("cannot mix the numberings: after stream %i, stream %i is refused", (first, second) => {
    const rig = new Rig(false);
    rig.receive(data(first, Buffer.from("a")), data(second, Buffer.from("b")));
    expect([rig.faults.length, rig.streams.map(({ id }) => id)]).toEqual([1, [first]]);
  });
});
