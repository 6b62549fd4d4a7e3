import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  type ToDemand,
  ToDemandSchema,
  type ToProvider,
  ToProviderSchema,
} from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { SlabAllocator } from "../../../../../runtime/pure/slab-allocator.ts";
import {
  decodeHotToDemand,
  decodeHotToProvider,
} from "../../../../../sidecar/work/messages/work-decode.ts";
import {
  encodeHotToDemand,
  encodeHotToProvider,
} from "../../../../../sidecar/work/messages/work-encode.ts";
import {
  decodeToDemand,
  decodeToProvider,
  encodeToDemand,
  encodeToProvider,
  workMessageLimits,
} from "../../../../../sidecar/work/messages/work-messages.ts";

type ToDemandInit = MessageInitShape<typeof ToDemandSchema>;
type ToProviderInit = MessageInitShape<typeof ToProviderSchema>;

const room = new SlabAllocator();
const uint32 = fc.oneof(fc.constantFrom(0, 1, 127, 128, 16_384, 0xffff_ffff), fc.nat(0xffff_ffff));
const uint64 = fc.oneof(
  uint32.map(BigInt),
  fc.constantFrom(2n ** 32n, 2n ** 53n + 1n, 2n ** 64n - 1n),
);
const lease = fc.record({ sequence: uint64, delivery: uint32 });
const bytes = fc.uint8Array({ maxLength: 400 });
const text = fc.oneof(
  fc.stringMatching(/^[\w-]{0,60}$/),
  fc.string({ unit: "grapheme", maxLength: 20 }),
);
const leases = fc.array(lease, { maxLength: 5 });
const delivery = fc.record(
  {
    lease,
    ticket: text,
    request: bytes,
    attempt: uint32,
    deadlineMs: uint32,
    traceparent: text,
    contractTag: uint32,
  },
  { requiredKeys: [] },
);

const toDemand: fc.Arbitrary<ToDemand> = fc
  .oneof(
    fc.record({
      case: fc.constant("credit"),
      value: fc.record({ limit: uint64, revision: uint32 }),
    }),
    fc.record({ case: fc.constant("started"), value: fc.record({ leases }) }),
    fc.record({
      case: fc.constant("complete"),
      value: fc.record({ lease, result: bytes }, { requiredKeys: [] }),
    }),
    fc.record({ case: fc.constant("release"), value: fc.record({ lease, reason: text }) }),
  )
  .map((kind) => create(ToDemandSchema, { kind }));

const toProvider: fc.Arbitrary<ToProvider> = fc
  .oneof(
    fc.record({
      case: fc.constant("deliver"),
      value: fc.record({ items: fc.array(delivery, { maxLength: 5 }) }),
    }),
    fc.record({
      case: fc.constant("settled"),
      value: fc.record(
        { leases, status: fc.integer({ min: 0, max: 5 }), state: text },
        { requiredKeys: [] },
      ),
    }),
    fc.record({ case: fc.constant("backlog"), value: fc.record({ ready: uint32 }) }),
  )
  .map((kind) => create(ToProviderSchema, { kind } as ToProviderInit));

/** Bytes that nearly are a message: some changed, cut off, or put in. */
function broken(message: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> {
  const change = fc.record({ place: fc.nat(), byte: fc.nat(255), kind: fc.nat(3) });
  return fc
    .tuple(message, fc.array(change, { minLength: 1, maxLength: 4 }))
    .map(([from, changes]) => {
      const out = [...from];
      for (const { place, byte, kind } of changes) {
        const at = place % (out.length + 1);
        if (kind === 0) out.splice(at, 1);
        else if (kind === 1) out.splice(at, 0, byte);
        else if (kind === 2) out.length = Math.min(out.length, Math.max(at, 1));
        else out[Math.min(at, out.length - 1)] = byte;
      }
      return Uint8Array.from(out);
    });
}

describe("the hand-written codec of work messages", () => {
  test("encodes a provider's message to the same bytes as the generated codec", () => {
    fc.assert(
      fc.property(toDemand, (message) => {
        expect(encodeToDemand(message)).toEqual(toBinary(ToDemandSchema, message));
      }),
    );
  });

  test("encodes a demand's message to the same bytes as the generated codec", () => {
    fc.assert(
      fc.property(toProvider, (message) => {
        expect(encodeToProvider(message)).toEqual(toBinary(ToProviderSchema, message));
      }),
    );
  });

  test("decodes a message as the generated codec does", () => {
    fc.assert(
      fc.property(toDemand, toProvider, (up, down) => {
        const [upBytes, downBytes] = [encodeToDemand(up), encodeToProvider(down)];
        const hotUp = decodeHotToDemand(upBytes, room);
        const hotDown = decodeHotToProvider(downBytes, room);
        if (hotUp !== undefined) expect(hotUp).toStrictEqual(fromBinary(ToDemandSchema, upBytes));
        if (hotDown !== undefined) {
          expect(hotDown).toStrictEqual(fromBinary(ToProviderSchema, downBytes));
        }
        expect(decodeToDemand(upBytes)).toEqual({ ok: true, value: up });
        expect(decodeToProvider(downBytes)).toEqual({ ok: true, value: down });
      }),
    );
  });

  test("never decodes corrupt bytes differently from the generated codec", () => {
    const upBytes = toDemand.map((message) => encodeToDemand(message));
    const downBytes = toProvider.map((message) => encodeToProvider(message));
    fc.assert(
      fc.property(broken(upBytes), broken(downBytes), (up, down) => {
        const hotUp = decodeHotToDemand(up, room);
        const hotDown = decodeHotToProvider(down, room);
        if (hotUp !== undefined) expect(hotUp).toStrictEqual(fromBinary(ToDemandSchema, up));
        if (hotDown !== undefined) {
          expect(hotDown).toStrictEqual(fromBinary(ToProviderSchema, down));
        }
      }),
      { numRuns: 2_000 },
    );
  });

  test("handles the hot messages that every item needs", () => {
    const sent = { sequence: 70_000n, delivery: 1 };
    const payload = new Uint8Array(128).fill(7);
    const ups: ToDemandInit[] = [
      { kind: { case: "credit", value: { limit: 300n, revision: 9 } } },
      { kind: { case: "started", value: { leases: [sent, sent] } } },
      { kind: { case: "complete", value: { lease: sent, result: payload } } },
    ];
    const downs: ToProviderInit[] = [
      { kind: { case: "settled", value: { leases: [sent, sent], status: 1, state: "done" } } },
      {
        kind: {
          case: "deliver",
          value: { items: [{ lease: sent, ticket: "t-1", request: payload, attempt: 1 }] },
        },
      },
    ];
    for (const up of ups) {
      const written = encodeHotToDemand(create(ToDemandSchema, up));
      expect(decodeHotToDemand(written ?? new Uint8Array(), room)).toEqual(
        create(ToDemandSchema, up),
      );
    }
    for (const down of downs) {
      const written = encodeHotToProvider(create(ToProviderSchema, down));
      const read = decodeHotToProvider(written ?? new Uint8Array(), room);
      expect(read).toEqual(create(ToProviderSchema, down));
    }
  });

  test("returns payloads that outlive the input buffer", () => {
    const result = new Uint8Array(100).fill(3);
    const kind = {
      case: "complete",
      value: { lease: { sequence: 1n, delivery: 1 }, result },
    } as const;
    const came = encodeToDemand(create(ToDemandSchema, { kind }));
    const decoded = decodeToDemand(came);
    came.fill(0);
    expect(decoded).toEqual({ ok: true, value: create(ToDemandSchema, { kind }) });
  });

  test("refuses a message that exceeds a limit", () => {
    const items = Array.from({ length: workMessageLimits.deliveries + 1 }, () => ({
      lease: { sequence: 1n, delivery: 1 },
    }));
    const many = create(ToProviderSchema, { kind: { case: "deliver", value: { items } } });
    expect(decodeToProvider(encodeToProvider(many))).toEqual({
      ok: false,
      reason: expect.stringMatching(/ 1001 items.* 1000/),
    });
    const ticket = "t".repeat(workMessageLimits.nameLength + 1);
    const long = create(ToProviderSchema, {
      kind: {
        case: "deliver",
        value: { items: [{ lease: { sequence: 1n, delivery: 1 }, ticket }] },
      },
    });
    expect(decodeToProvider(encodeToProvider(long))).toEqual({
      ok: false,
      reason: expect.stringMatching(/ ticket .*513.* 512/),
    });
  });

  test.each([
    ["leases of a start", decodeToDemand, 3, [0x0a, 0]],
    ["leases of a greeting", decodeToDemand, 1, [0x3a, 0]],
    ["items", decodeToProvider, 5, [0x0a, 2, 0x0a, 0]],
    ["settled leases", decodeToProvider, 6, [0x0a, 0]],
  ])("millions of empty %s are refused before they take memory", (_, decode, kind, entry) => {
    // A length of 15 MiB, as a varint.
    const head = Buffer.from([(kind << 3) | 2, 0x80, 0x80, 0xc0, 0x07]);
    const body = Buffer.alloc(15 * 1_048_576, Buffer.from(entry));
    const startedBytes = process.memoryUsage().heapUsed;
    expect(decode(Buffer.concat([head, body]))).toEqual({
      ok: false,
      reason: expect.stringContaining("values, but at most"),
    });
    expect(process.memoryUsage().heapUsed - startedBytes).toBeLessThan(50 * 1_048_576);
  });

  test.each<[string, NonNullable<ToDemandInit["kind"]>]>([
    ["a hash of 33 bytes", { case: "hello", value: { contractHash: new Uint8Array(33) } }],
    ["a long progress", { case: "renew", value: { progressText: "x".repeat(4_097) } }],
  ])("%s of a provider is refused", (_, kind) => {
    expect(decodeToDemand(encodeToDemand(create(ToDemandSchema, { kind })))).toMatchObject({
      ok: false,
    });
  });

  test.each<[string, NonNullable<ToProviderInit["kind"]>]>([
    [
      "an incarnation that is not a safe integer",
      { case: "admit", value: { incarnation: 2n ** 53n } },
    ],
    ["a long state", { case: "settled", value: { state: "x".repeat(513) } }],
  ])("%s of a demand is refused", (_, kind) => {
    expect(decodeToProvider(encodeToProvider(create(ToProviderSchema, { kind })))).toMatchObject({
      ok: false,
    });
  });

  test("the detail of a not-ready reason is limited in length", () => {
    const detail = "x".repeat(workMessageLimits.sentenceLength + 1);
    const obstacle = create(ToDemandSchema, { kind: { case: "obstacle", value: { detail } } });
    expect(decodeToDemand(encodeToDemand(obstacle))).toEqual({
      ok: false,
      reason: expect.stringMatching(/ obstacle .*4097.* 4096/),
    });
  });

  test("bytes that are not a message are refused with a reason", () => {
    expect(decodeToDemand(Uint8Array.of(0x22, 0x05, 0x01))).toMatchObject({ ok: false });
    expect(decodeToProvider(Uint8Array.of(0x2a, 0x05, 0x01))).toMatchObject({ ok: false });
  });

  test("a message kind of a later version is passed on for the engines to ignore", () => {
    const later = Uint8Array.of(0xfa, 0x01, 0x01, 0x07);
    expect(decodeToDemand(later)).toMatchObject({ ok: true, value: { kind: { case: undefined } } });
    expect(decodeToProvider(later)).toMatchObject({
      ok: true,
      value: { kind: { case: undefined } },
    });
  });
});
