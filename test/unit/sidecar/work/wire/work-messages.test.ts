import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import {
  ToDemandSchema,
  ToWorkerSchema,
} from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { contiguous } from "../../../../../runtime/pure/collections/gathered-bytes.ts";
import { credit } from "../../../../../sidecar/work/core/messages.ts";
import {
  decodeToDemand,
  decodeToWorker,
  encodeToDemand,
  encodeToWorker,
  workMessageLimits,
} from "../../../../../sidecar/work/wire/work-messages.ts";

type ToDemandInit = MessageInitShape<typeof ToDemandSchema>;
type ToWorkerInit = MessageInitShape<typeof ToWorkerSchema>;

describe("work messages", () => {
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

  test("carries the counters of a channel that has run at full rate for ten years", () => {
    const count = 10 * 365 * 86_400 * 100_000;
    const given = credit(count, count);
    expect(decodeToDemand(encodeToDemand(given))).toEqual({ ok: true, value: given });
    const saving = create(ToDemandSchema, {
      kind: { case: "save", value: { number: BigInt(count) } },
    });
    expect(decodeToDemand(encodeToDemand(saving))).toMatchObject({
      value: { kind: { value: { number: BigInt(count) } } },
    });
    const value = { revision: BigInt(count), delivered: BigInt(count) };
    const taken = create(ToWorkerSchema, { kind: { case: "creditTaken", value } });
    expect(decodeToWorker(contiguous(encodeToWorker(taken)))).toEqual({ ok: true, value: taken });
  });

  test("refuses a message that exceeds a limit", () => {
    const jobs = Array.from({ length: workMessageLimits.deliveries + 1 }, () => ({
      lease: { sequence: 1n, delivery: 1 },
    }));
    const many = create(ToWorkerSchema, { kind: { case: "deliver", value: { jobs } } });
    expect(decodeToWorker(contiguous(encodeToWorker(many)))).toEqual({
      ok: false,
      reason: expect.stringMatching(/ 1001 jobs.* 1000/),
    });
    const id = "t".repeat(workMessageLimits.nameLength + 1);
    const long = create(ToWorkerSchema, {
      kind: {
        case: "deliver",
        value: { jobs: [{ lease: { sequence: 1n, delivery: 1 }, id }] },
      },
    });
    expect(decodeToWorker(contiguous(encodeToWorker(long)))).toEqual({
      ok: false,
      reason: expect.stringMatching(/ id .*513.* 512/),
    });
  });

  test.each([
    ["leases of a start", decodeToDemand, 3, [0x0a, 0]],
    ["leases of a greeting", decodeToDemand, 1, [0x3a, 0]],
    ["jobs", decodeToWorker, 5, [0x0a, 2, 0x0a, 0]],
    ["settled leases", decodeToWorker, 6, [0x0a, 0]],
  ])("millions of empty %s are refused before they take memory", (_, decode, kind, entry) => {
    // A length of 15 MiB, as a varint.
    const head = Buffer.from([(kind << 3) | 2, 0x80, 0x80, 0xc0, 0x07]);
    const body = Buffer.alloc(15 * 1_048_576, Buffer.from(entry));
    const startedBytes = process.memoryUsage().heapUsed;
    expect(decode(Buffer.concat([head, body]))).toEqual({
      ok: false,
      reason: expect.stringContaining(" values"),
    });
    expect(process.memoryUsage().heapUsed - startedBytes).toBeLessThan(50 * 1_048_576);
  });

  test.each<[string, NonNullable<ToDemandInit["kind"]>]>([
    ["a hash of 33 bytes", { case: "hello", value: { contractHash: new Uint8Array(33) } }],
    ["a long progress", { case: "renew", value: { progressText: "x".repeat(4_097) } }],
  ])("%s of a worker is refused", (_, kind) => {
    expect(decodeToDemand(encodeToDemand(create(ToDemandSchema, { kind })))).toMatchObject({
      ok: false,
    });
  });

  test.each<[string, NonNullable<ToWorkerInit["kind"]>]>([
    [
      "an incarnation that is not a safe integer",
      { case: "admit", value: { incarnation: 2n ** 53n } },
    ],
    ["a long state", { case: "settled", value: { state: "x".repeat(513) } }],
  ])("%s of a demand is refused", (_, kind) => {
    expect(
      decodeToWorker(contiguous(encodeToWorker(create(ToWorkerSchema, { kind })))),
    ).toMatchObject({
      ok: false,
    });
  });

  test("the detail of a not-ready reason is limited in length", () => {
    const detail = "x".repeat(workMessageLimits.sentenceLength + 1);
    const notReady = create(ToDemandSchema, { kind: { case: "notReady", value: { detail } } });
    expect(decodeToDemand(encodeToDemand(notReady))).toEqual({
      ok: false,
      reason: expect.stringMatching(/ notReady .*4097.* 4096/),
    });
  });

  test("bytes that are not a message are refused with a reason", () => {
    expect(decodeToDemand(Uint8Array.of(0x22, 0x05, 0x01))).toMatchObject({ ok: false });
    expect(decodeToWorker(Uint8Array.of(0x2a, 0x05, 0x01))).toMatchObject({ ok: false });
  });

  test("a message kind of a later version is passed on for the engines to ignore", () => {
    const later = Uint8Array.of(0xfa, 0x01, 0x01, 0x07);
    expect(decodeToDemand(later)).toMatchObject({ ok: true, value: { kind: { case: undefined } } });
    expect(decodeToWorker(later)).toMatchObject({
      ok: true,
      value: { kind: { case: undefined } },
    });
  });
});
