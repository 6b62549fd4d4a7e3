import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import {
  FromQueueSchema,
  type JobInfoSchema,
  type JobSchema,
  type RecordSchema,
} from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { PodMessageSchema } from "../../../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import { contiguous } from "../../../../../runtime/pure/collections/gathered-bytes.ts";
import { wireLimits } from "../../../../../sidecar/peers/transport/frames/wire-limits.ts";
import { largestPayloadBytes } from "../../../../../sidecar/work/core/limits.ts";
import { JobIdIssuer } from "../../../../../sidecar/work/core/job-id.ts";
import { decodePodMessage, encodePodMessage } from "../../../../../sidecar/work/wire/pod-codec.ts";
import {
  decodeResponse,
  encodeResponse,
  responseOf,
  resultOf,
} from "../../../../../sidecar/work/wire/queue-messages.ts";
import { jobIn } from "../../../../../sidecar/work/jobs/state-records.ts";

const id = new JobIdIssuer({ nodeId: "web-0", incarnation: 1 }, new Uint8Array(16)).write(1);

type RecordInit = MessageInitShape<typeof RecordSchema>["kind"];

function bytesOfRecord(kind: RecordInit) {
  const value = { version: {}, records: { records: [{ sequence: 1n, kind }] } };
  return contiguous(
    encodePodMessage(create(PodMessageSchema, { kind: { case: "changes", value } })),
  );
}

function told(job: MessageInitShape<typeof JobSchema>) {
  return decodePodMessage(bytesOfRecord({ case: "job", value: { id, ...job } }));
}

function shown(job: MessageInitShape<typeof JobInfoSchema>) {
  return decodeResponse(encodeResponse(1n, { case: "job", value: { id, ...job } }));
}

test.each<MessageInitShape<typeof JobSchema>>([
  { deadlineInMs: NaN },
  { createdMsAgo: Infinity },
  { readyInMs: 1e300 },
  { delivery: 2 ** 32 - 1 },
  // With these no worker could be told of it, nor another pod: their sessions would end.
  { id: "no job id" },
  { options: { traceparent: "x".repeat(513) } },
  { errors: [{ message: "x".repeat(36_865) }] },
  { errors: [{ stack: "x".repeat(36_865) }] },
  { errors: [{ worker: "x".repeat(36_865) }] },
  { errors: [{ startedMsAgo: Number.NaN }] },
  { worker: "x".repeat(257) },
  { options: { runAtEpochMs: NaN } },
  { batch: "x".repeat(513) },
  { checkpoint: { savedMsAgo: NaN } },
  { durationMs: Infinity },
  { lease: { incarnation: 2n ** 53n - 1n } },
  { lease: { nodeId: "x".repeat(513) } },
  { lease: { capability: "x".repeat(513) } },
  { outcome: { kind: { case: "error", value: { details: "x".repeat(36_865) } } } },
])("a job of another pod with %o is refused", (wrong) => {
  expect(told(wrong)).toBeUndefined();
  expect(told({ deadlineInMs: -5, delivery: 3 })).toBeDefined();
});

test.each<RecordInit>([
  { case: "receipt", value: { jobId: "no job id" } },
  { case: "key", value: { jobId: id, tenant: "x".repeat(513) } },
  { case: "key", value: { jobId: id, addedMsAgo: NaN } },
  { case: "batch", value: { state: { cursor: "x".repeat(4_097) } } },
  { case: "pause", value: { sinceEpochMs: Infinity } },
  { case: "tenant", value: { settings: { weight: 0 } } },
  { case: "tenant", value: { pause: { remainingMs: NaN } } },
  { case: "tenant", value: { pause: { reason: "x".repeat(513) } } },
])("the record %o of another pod is refused", (wrong) => {
  expect(decodePodMessage(bytesOfRecord(wrong))).toBeUndefined();
  expect(decodePodMessage(bytesOfRecord({ case: "tenant", value: { pause: {} } }))).toBeDefined();
});

test.each<MessageInitShape<typeof JobInfoSchema>>([
  { id: "no job id" },
  { createdMsAgo: Infinity },
  { progress: { reportedMsAgo: NaN } },
  { sequence: NaN },
  { details: { durationMs: Infinity } },
  { details: { worker: "x".repeat(257) } },
  { details: { errors: [{ message: "x".repeat(36_865) }] } },
  { details: { errors: [{ startedMsAgo: NaN }] } },
  { outcome: { kind: { case: "error", value: { details: "x".repeat(36_865) } } } },
])("a response of another pod with %o is refused", (wrong) => {
  expect(shown(wrong)).toBeUndefined();
  const value = { jobs: [{ id, ...wrong }] };
  expect(decodeResponse(encodeResponse(1n, { case: "page", value }))).toBeUndefined();
  expect(shown({ createdMsAgo: 5.5, details: { errors: [{}] } })).toBeDefined();
});

test("the largest job with the longest errors still fits into a valid message", () => {
  const letters = (count: number) => "漢".repeat(count);
  const error = { code: letters(64), message: letters(4_096), details: letters(16_384) };
  const job = {
    id,
    state: "dead",
    request: new Uint8Array(largestPayloadBytes),
    batch: "b".repeat(512),
    options: { kind: "k".repeat(64), orderingKey: "😀".repeat(256), idempotencyKey: letters(256) },
    errors: Array.from({ length: 10 }, (_, index) => ({
      code: letters(64),
      message: letters(960),
      worker: letters(64),
      stack: index === 9 ? letters(4_096) : undefined,
    })),
    outcome: { kind: { case: "error", value: error } },
  } as const;
  expect(bytesOfRecord({ case: "job", value: job }).length).toBeLessThan(
    wireLimits.maxMessageBytes,
  );
  expect(told(job)).toBeDefined();
  expect(told({ request: new Uint8Array(largestPayloadBytes + 1) })).toBeUndefined();
  expect(told({ ...job, checkpoint: { data: Uint8Array.of(1) } })).toBeUndefined();
});

test("a small job does not pin the large message that carried it", () => {
  const outcome = { kind: { case: "result", value: new Uint8Array([2]) } } as const;
  const unknownField = Buffer.concat([
    Buffer.from([0x7a, 0x80, 0x80, 0x40]),
    Buffer.alloc(2 ** 20),
  ]);
  const record = bytesOfRecord({
    case: "job",
    value: { id, request: new Uint8Array([1]), outcome },
  });
  const { kind } = decodePodMessage(new Uint8Array(Buffer.concat([record, unknownField]))) ?? {};
  const job = kind?.case === "changes" ? jobIn(kind.value.records?.records[0]?.kind) : undefined;
  const payloads = [job?.request, job?.outcome?.kind.value] as Uint8Array[];
  expect(payloads.map((it) => [...it])).toEqual([[1], [2]]);
  for (const { buffer } of payloads) expect(buffer.byteLength).toBeLessThan(65_536);
});

test("another pod learns that an outcome may have been dropped early", () => {
  const refused = {
    ok: false,
    refusal: { code: "OUTCOME_DROPPED", detail: "", isEarly: true },
  } as const;
  const { kind = { case: undefined } } =
    decodeResponse(encodeResponse(1n, responseOf(refused, 0))) ?? {};
  expect(resultOf(kind, { demand: "echo", nodeId: "web-0" }, 0)).toEqual(refused);
});

test("a page has the bytes of any other response, which the last release reads and writes", () => {
  const jobs = [{ id, state: "dead", sequence: 7, request: Uint8Array.of(1), failure: {} }];
  const kind = { case: "page", value: { jobs, more: true } } as const;
  const message = create(FromQueueSchema, { call: 5n, kind });
  expect(fromBinary(FromQueueSchema, encodeResponse(5n, kind))).toEqual(message);
  expect(decodeResponse(toBinary(FromQueueSchema, message))).toEqual(message);
});
