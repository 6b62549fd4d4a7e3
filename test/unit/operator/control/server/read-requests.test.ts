/** A message that would take far more memory than its encoded size is refused before decoding. */
import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { expect, test } from "vitest";
import { controlLimits } from "../../../../../operator/control/control-limits.ts";
import { readRequests } from "../../../../../operator/control/server/read-requests.ts";
import {
  type AttachRequest,
  AttachRequestSchema,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { UnreadRequestSchema } from "../../../../../proto/gen/spillway/control/v1/unread_pb.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

const { signal } = new AbortController();
const receivedBytes = () => 0;
const atOnce = {
  after(_: number, callback: () => void) {
    callback();
    return () => {};
  },
};

async function read(bytes: Uint8Array): Promise<AttachRequest | undefined> {
  async function* stream() {
    yield fromBinary(UnreadRequestSchema, bytes);
  }
  return (await readRequests(stream(), { timers: atOnce, signal, receivedBytes }).next()).value;
}

const tooLarge = /a message has \d+ values, but at most/;
const { maxResourcesPerKind } = controlLimits;
const resource = { uid: "u".repeat(63), generation: 1n };

test("the longest lists that a sidecar may send are decoded unchanged", async () => {
  const all = <T>(count: number, it: T): T[] => Array.from({ length: count }, () => it);
  const each = all(maxResourcesPerKind, { resource });
  const kinds: MessageInitShape<typeof AttachRequestSchema>["kind"][] = [
    { case: "hello", value: { descriptorSets: all(2 * maxResourcesPerKind, "a".repeat(64)) } },
    { case: "acknowledgement", value: { resources: [...each, ...each, ...each] } },
    {
      case: "report",
      value: {
        demands: each,
        capabilities: each,
        tiers: each,
        multicast: {},
        peerAddress: {},
        openConnections: 1,
        roundTrip: {},
        draining: true,
        certificateNotAfterMs: 1n,
      },
    },
    { case: "quiesceConfirmation", value: { sequence: 1n, capabilities: all(256, { uid: "u" }) } },
  ];
  for (const kind of kinds) {
    const request = create(AttachRequestSchema, kind === undefined ? {} : { kind });
    expect(await read(toBinary(AttachRequestSchema, request))).toEqual(request);
  }
});

test("1 MiB of empty parts is refused without decoding them", async () => {
  const parts = new Uint8Array(1_000_000);
  for (let at = 0; at < parts.length; at += 2) parts[at] = (1 << 3) | WireType.LengthDelimited;
  const report = new BinaryWriter().tag(5, WireType.LengthDelimited).bytes(parts).finish();
  const before = process.memoryUsage().heapUsed;
  await expect(read(report)).rejects.toThrow(tooLarge);
  // Decoded it takes ten times as much.
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(12_000_000);
});

test("a report with more names than a valid one can have is refused without decoding", async () => {
  const connectedWorkers = Array.from({ length: 1_000 }, (_, at) => at.toString(36));
  const demands = Array.from({ length: 250 }, () => ({ connectedWorkers }));
  const kind = { case: "report", value: { demands } } as const;
  const bytes = toBinary(AttachRequestSchema, create(AttachRequestSchema, { kind }));
  expect(bytes.length).toBeLessThan(controlLimits.maxMessageBytes);
  await expect(read(bytes)).rejects.toThrow(tooLarge);
});

test("fields inside an unknown protobuf group count against the limit too", async () => {
  const parts = Buffer.alloc(1_000_000, Buffer.from([15 << 3, 1]));
  const group = Buffer.concat([Buffer.from([0x7b]), parts, Buffer.from([0x7c])]);
  const report = new BinaryWriter().tag(5, WireType.LengthDelimited).bytes(group).finish();
  await expect(read(report)).rejects.toThrow(tooLarge);
});

test.each([
  ["many names", Array.from({ length: 1_000 }, () => "n"), 36],
  ["long strings", ["n".repeat(500_000)], 2],
])(
  "a report with %s is throttled, and is not decoded after its stream closes",
  async (_, names, count) => {
    const demands = Array.from({ length: count }, () => ({ connectedWorkers: names }));
    const kind = { case: "report", value: { demands } } as const;
    const bytes = toBinary(AttachRequestSchema, create(AttachRequestSchema, { kind }));
    const time = new FakeTime();
    const stream = new AbortController();
    async function* all() {
      for (let at = 0; at < 10; at++) yield fromBinary(UnreadRequestSchema, bytes);
    }
    const requests = readRequests(all(), { timers: time, signal: stream.signal, receivedBytes });
    let decoded = 0;
    const read = async () => {
      for await (const _ of requests) decoded += 1;
    };
    const ended = read();
    await time.elapse(200);
    expect(decoded).toBe(0);
    await time.elapse(800);
    const inOneSecond = decoded;
    expect(inOneSecond).toBeGreaterThan(0);
    expect(inOneSecond).toBeLessThan(5);
    stream.abort();
    await time.elapse(1_000);
    await ended;
    expect(decoded).toBe(inOneSecond);
  },
);

test("received bytes that are discarded count for throttling too", async () => {
  const time = new FakeTime();
  let receivedBytes = 0;
  async function* all() {
    receivedBytes += controlLimits.maxMessageBytes;
    yield create(UnreadRequestSchema);
  }
  const first = readRequests(all(), {
    timers: time,
    signal,
    receivedBytes: () => receivedBytes,
  }).next();
  let isDecoded = false;
  void first.then(() => (isDecoded = true));
  await time.elapse(400);
  expect(isDecoded).toBe(false);
  await time.elapse(200);
  expect(isDecoded).toBe(true);
});

test("unknown fields are dropped", async () => {
  const demand = new BinaryWriter();
  for (let count = 0; count < 10_000; count += 1) demand.tag(99, WireType.Varint).uint32(1);
  const report = new BinaryWriter().tag(1, WireType.LengthDelimited).bytes(demand.finish());
  const bytes = new BinaryWriter().tag(5, WireType.LengthDelimited).bytes(report.finish()).finish();
  const expected = create(AttachRequestSchema, {
    kind: { case: "report", value: { demands: [{}] } },
  });
  expect(await read(bytes)).toEqual(expected);
});

test("UnreadRequest has the same field names and numbers as AttachRequest", () => {
  const kindsOf = ({ fields }: typeof AttachRequestSchema | typeof UnreadRequestSchema) =>
    fields.map(({ name, number }) => ({ name, number }));
  expect(kindsOf(UnreadRequestSchema)).toEqual(kindsOf(AttachRequestSchema));
});
