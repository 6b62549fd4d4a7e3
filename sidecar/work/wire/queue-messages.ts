/** Encodes, decodes and validates the messages between the queues of one Demand. */
import {
  create,
  type DescMessage,
  type JsonObject,
  type MessageInitShape,
  toBinary,
} from "@bufbuild/protobuf";
import { pageFromQueueCodec, toQueueCodec } from "../../../proto/gen/codecs/queues-queues.ts";
import { CalledSchema, CallSchema } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import {
  type Explained,
  type FromQueue,
  FromQueueSchema,
  type Refused,
  type ToQueue,
  ToQueueSchema,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { demandReportOf } from "../../reports/demand-report.ts";
import { SlabAllocator } from "../../../runtime/pure/collections/slab-allocator.ts";
import { problemStatus, type ProblemCode, type Refusal } from "../../refusals/refusal.ts";
import { jobStates } from "../core/job.ts";
import { reasonCodes } from "../service/reason-code.ts";
import type { Call, CallResult, ExplanationView } from "../service/calls.ts";
import { jobMessageOf, jobOfMessage } from "../queue/job-record.ts";
import { tryDecode } from "./try-decode.ts";
import { isValidInfo, isValidKeyBlock } from "./record-codec.ts";

const payloads = new SlabAllocator();

/** A response, without the number of its request. */
export type QueueResponse = NonNullable<MessageInitShape<typeof FromQueueSchema>["kind"]>;

/** @returns bytes that the caller owns. */
export function encodeRequest(number: number, call: Call): Uint8Array {
  const { waitMs, contractTag } = call;
  const kind = embedded(CallSchema, call) as ToQueue["kind"];
  const message = create(ToQueueSchema, { call: BigInt(number), kind, waitMs, contractTag });
  return toQueueCodec.encode(message);
}

/** See `ToQueue.isAbandoned`. */
export function encodeAbandon(number: number): Uint8Array {
  return toQueueCodec.encode(create(ToQueueSchema, { call: BigInt(number), isAbandoned: true }));
}

/** A case that the schema of gRPC has travels in its message, and any other beside it. */
function embedded(schema: DescMessage, kind: { readonly case: string }) {
  return Object.hasOwn(schema.field, kind.case) ? { case: "app", value: { kind } } : kind;
}

/** @returns bytes that the caller owns. */
export function encodeResponse(call: bigint, kind: QueueResponse): Uint8Array {
  if (kind.case === "page") return pageFromQueueCodec.encode({ call, page: kind.value });
  return toBinary(FromQueueSchema, create(FromQueueSchema, { call, kind }));
}

/** @returns undefined if the request is malformed or has values out of range. */
export function decodeRequest(bytes: Uint8Array): ToQueue | undefined {
  const message = toQueueCodec.tryDecode(bytes, payloads);
  const { kind } = message ?? {};
  const isValid = kind?.case !== "adoptTombstones" || kind.value.blocks.every(isValidKeyBlock);
  return isValid ? message : undefined;
}

/** @returns undefined if the response is malformed or has values out of range. */
export function decodeResponse(bytes: Uint8Array): FromQueue | undefined {
  const own = bytes.slice();
  const { call, page } = pageFromQueueCodec.tryDecode(own) ?? {};
  const message =
    page === undefined
      ? tryDecode(FromQueueSchema, own)
      : create(FromQueueSchema, { call, kind: { case: "page", value: page } });
  const { kind } = message ?? {};
  const isValid =
    (kind?.case !== "job" || isValidInfo(kind.value)) &&
    (kind?.case !== "page" || kind.value.jobs.every(isValidInfo));
  return isValid ? message : undefined;
}

export function responseOf(result: CallResult, nowMs: number): QueueResponse {
  if (!result.ok) return { case: "refused", value: result.refusal };
  switch (result.case) {
    case "job":
      return { case: "job", value: jobMessageOf(result.value.id, result.value, nowMs) };
    case "page": {
      const jobs = result.value.jobs.map((job) => ({
        ...jobMessageOf(job.id, job, nowMs),
        sequence: job.sequence,
      }));
      return { case: "page", value: { jobs, more: result.value.more } };
    }
    default:
      // Reports and explanations have the fields of their messages, and `create` only reads them.
      return embedded(CalledSchema, result) as QueueResponse;
  }
}

/** @returns undefined if the sender is not the call's home, or this version cannot read it. */
export function resultOf(
  kind: FromQueue["kind"],
  { demand, nodeId }: { readonly demand: string; readonly nodeId: string },
  nowMs: number,
): CallResult | undefined {
  switch (kind.case) {
    case undefined:
      return undefined;
    case "refused": {
      const refusal = refusalOf(kind.value);
      return refusal && { ok: false, refusal };
    }
    case "job": {
      const value = jobOfMessage(kind.value, demand, nowMs);
      return value && { ok: true, case: "job", value };
    }
    case "page": {
      const jobs = kind.value.jobs.flatMap((it) => jobOfMessage(it, demand, nowMs) ?? []);
      return { ok: true, case: "page", value: { jobs, more: kind.value.more } };
    }
    case "explained": {
      const value = explanationOf(kind.value, nodeId);
      return value && { ok: true, case: "explained", value };
    }
    case "report": {
      const value = demandReportOf(kind.value);
      return value && { ok: true, case: "report", value };
    }
    case "app": {
      const { kind: plain } = kind.value;
      // Pods send jobs and refusals in their own, richer messages.
      const isOwn = plain.case === "job" || plain.case === "page" || plain.case === "refusal";
      return isOwn || plain.case === undefined ? undefined : { ok: true, ...plain };
    }
  }
}

/**
 * @param nodeId the pod that has sent the explanation.
 * @returns undefined if this version does not know the state. Unknown reasons are left out.
 */
function explanationOf({ state, reasons }: Explained, nodeId: string): ExplanationView | undefined {
  const known = jobStates.find((it) => it === state);
  if (known === undefined) return undefined;
  const decoded = reasons.flatMap(({ code, message, facts = {} }) => {
    const knownCode = reasonCodes.find((it) => it === code);
    return knownCode === undefined ? [] : [{ code: knownCode, message, facts: scalarFacts(facts) }];
  });
  return { state: known, nodeId, reasons: decoded };
}

function scalarFacts(facts: JsonObject): ExplanationView["reasons"][number]["facts"] {
  const entries = Object.entries(facts).flatMap(([name, fact]) =>
    fact === null || typeof fact === "object" ? [] : [[name, fact] as const],
  );
  return Object.fromEntries(entries);
}

/** @returns undefined for an empty code, which means that the pod does not have the job. */
function refusalOf(refused: Refused): Refusal | undefined {
  const { code, detail, retryAfterMs, fieldPath, isEarly } = refused;
  if (code === "") return undefined;
  const retry = retryAfterMs === undefined ? {} : { retryAfterMs };
  return {
    code: isProblem(code) ? code : "INTERNAL",
    detail,
    ...retry,
    ...(fieldPath && { fieldPath }),
    ...(isEarly && { isEarly }),
  };
}

function isProblem(code: string): code is ProblemCode {
  return Object.hasOwn(problemStatus, code);
}
