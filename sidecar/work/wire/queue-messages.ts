/** Encodes, decodes and validates the messages between the queues of one Demand. */
import { create, type JsonObject, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { toQueueCodec } from "../../../proto/gen/codecs/queues-queues.ts";
import {
  type Explained,
  type FromQueue,
  FromQueueSchema,
  type Refused,
  type ToQueue,
  ToQueueSchema,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { DemandReportSchema } from "../../../proto/gen/spillway/queues/v1/report_pb.ts";
import type { DemandReport } from "../../reports/demand-report.ts";
import { SlabAllocator } from "../../../runtime/pure/collections/slab-allocator.ts";
import { problemStatus, type ProblemCode, type Refusal } from "../../refusals/refusal.ts";
import { itemStates } from "../core/item.ts";
import { reasonCodes } from "../service/reason-code.ts";
import type { ExplanationView } from "../service/work-service.ts";
import { tryDecode } from "./try-decode.ts";
import { isValidInfo } from "./record-codec.ts";

const payloads = new SlabAllocator();

/** A request, without its number. */
export type QueueRequest = NonNullable<MessageInitShape<typeof ToQueueSchema>["kind"]>;

/** A response, without the number of its request. */
export type QueueResponse = NonNullable<MessageInitShape<typeof FromQueueSchema>["kind"]>;

/** @returns bytes that the caller owns. */
export function encodeRequest(call: number, kind: QueueRequest): Uint8Array {
  return toQueueCodec.encode(create(ToQueueSchema, { call: BigInt(call), kind }));
}

/** @returns bytes that the caller owns. */
export function encodeResponse(call: bigint, kind: QueueResponse): Uint8Array {
  return toBinary(FromQueueSchema, create(FromQueueSchema, { call, kind }));
}

/** @returns undefined if the request is malformed or has values out of range. */
export function decodeRequest(bytes: Uint8Array): ToQueue | undefined {
  return toQueueCodec.tryDecode(bytes, payloads);
}

/** @returns undefined if the response is malformed or has values out of range. */
export function decodeResponse(bytes: Uint8Array): FromQueue | undefined {
  const message = tryDecode(FromQueueSchema, bytes.slice());
  const { kind } = message ?? {};
  const isValid =
    (kind?.case !== "item" || isValidInfo(kind.value)) &&
    (kind?.case !== "page" || kind.value.items.every(isValidInfo));
  return isValid ? message : undefined;
}

/** `create` does not change the lists of the report, although its type allows that. */
export function reportResponse(report: DemandReport): QueueResponse {
  return { case: "report", value: report as MessageInitShape<typeof DemandReportSchema> };
}

export function explanationResponse({ state, reasons }: ExplanationView): QueueResponse {
  const encoded = reasons.map(({ code, message, facts }) => ({
    code,
    message,
    facts: { ...facts },
  }));
  return { case: "explained", value: { state, reasons: encoded } };
}

/**
 * @param nodeId the pod that has sent the explanation.
 * @returns undefined if this version does not know the state. Unknown reasons are left out.
 */
export function explanationOf(
  { state, reasons }: Explained,
  nodeId: string,
): ExplanationView | undefined {
  const known = itemStates.find((it) => it === state);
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

/** @returns undefined for an empty code, which means that the pod does not have the item. */
export function refusalOf({ code, detail, retryAfterMs, fieldPath }: Refused): Refusal | undefined {
  if (code === "") return undefined;
  const retry = retryAfterMs === undefined ? {} : { retryAfterMs };
  return {
    code: isProblem(code) ? code : "INTERNAL",
    detail,
    ...retry,
    ...(fieldPath && { fieldPath }),
  };
}

function isProblem(code: string): code is ProblemCode {
  return Object.hasOwn(problemStatus, code);
}
