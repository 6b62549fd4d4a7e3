/** Encodes, decodes and validates the messages between a front and a relief pod (channel.proto). */
import { frontBatchCodec, reliefBatchCodec } from "../../../proto/gen/codecs/sessions-channel.ts";
import type * as wire from "../../../proto/gen/spillway/sessions/v1/channel_pb.ts";
import type { Init } from "../../../runtime/protobuf/codec.ts";
import { keyBytes } from "../store/record-bytes.ts";
import { maxFormerTags, maxPrefixes } from "../store/records/index.ts";
import type { Call, CallResult, FrontMessage, ReliefMessage } from "../protocol/messages.ts";
import {
  changeLimits,
  conditions,
  failures,
  type Operation,
  operationTypes,
  type Outcome,
} from "../protocol/operations.ts";
import { tableLimits } from "../table/index.ts";
import { decodeWith, malformed, oneofOf, valid } from "./wire.ts";

/** The service of the channels between fronts and relief pods. */
export const channelService = "sessions";
/** The service of such a channel between a front and a relay (relays.ts). */
export const relayService = "relay";
/** The service of its other half, between the relay and a relief pod. */
export const relayedService = "relayed";

const reasons = ["none", "ended", "revoked", "conflict", "full", "slow", "hash", "large"] as const;
const eventKinds = ["arrive", "delete", "revoke"] as const;

/** @returns bytes that the caller owns. */
export function encodeFrontMessages(messages: readonly FrontMessage[]): Uint8Array {
  return frontBatchCodec.encode({ messages: messages.map(frontToWire) });
}

/** @returns undefined if a message is malformed or out of bounds. Values are views of `bytes`. */
export function decodeFrontMessages(bytes: Uint8Array): FrontMessage[] | undefined {
  return decodeWith(frontBatchCodec, bytes, ({ messages }) => messages.map(readFrontMessage));
}

/** @returns bytes that the caller owns. */
export function encodeReliefMessages(messages: readonly ReliefMessage[]): Uint8Array {
  return reliefBatchCodec.encode({ messages: messages.map(reliefToWire) });
}

/** @returns undefined if a message is malformed or out of bounds. Values are views of `bytes`. */
export function decodeReliefMessages(bytes: Uint8Array): ReliefMessage[] | undefined {
  return decodeWith(reliefBatchCodec, bytes, ({ messages }) => messages.map(readReliefMessage));
}

/** About the size of a message. No part is free, so a batch stays within the codec's limit. */
export function estimateReliefBytes(message: ReliefMessage): number {
  const body = message.type === "response" ? message.result : message;
  let sizeBytes = 64;
  if (body?.type === "invalidate" || body?.type === "keys")
    sizeBytes += keyBytes * body.keys.length;
  else if (body?.type === "recall") sizeBytes += 2 * body.partitions.length;
  else if (body?.type === "scanned") sizeBytes += body.page.length;
  else if (body?.type === "session") sizeBytes += body.value?.length ?? 0;
  const outcomes = body !== undefined && "outcomes" in body ? body.outcomes : undefined;
  for (const it of outcomes ?? []) sizeBytes += 9 + (typeof it === "object" ? it.value.length : 0);
  return sizeBytes;
}

function frontToWire(message: FrontMessage): Init<wire.FrontMessage> {
  if (message.type !== "request") return { kind: oneofOf(message) };
  const { id, startWithinMs, maxResponseBytes, call = { type: "renew" } } = message;
  if (call.type !== "write") return { id, startWithinMs, maxResponseBytes, kind: oneofOf(call) };
  const { key, session, ifReserved, isInternal } = call;
  const value = { key, ifReserved, isInternal, setsTags: session.tags !== undefined, ...session };
  return { id, startWithinMs, maxResponseBytes, kind: { case: "write", value } };
}

function readFrontMessage(message: wire.FrontMessage): FrontMessage {
  const { id, kind, startWithinMs, maxResponseBytes } = message;
  const type = kind.case;
  if (type === "confirm" || type === "goodbye" || type === "subscribe" || type === "unsubscribe")
    return { type };
  if (type === "renew") return { type: "request", id: valid.number(id) };
  const call = readCall(kind);
  return { type: "request", id: valid.number(id), call, startWithinMs, maxResponseBytes };
}

function readCall({ case: type, value: it }: wire.FrontMessage["kind"]): Call {
  switch (type) {
    case "read":
      return { type, key: valid.key(it.key) };
    case "peek":
      return {
        type,
        key: valid.key(it.key),
        tag: valid.tag(it.tag),
        withValue: it.withValue,
        ifPrefixed: valid.tag(it.ifPrefixed),
      };
    case "write": {
      const session = {
        value: valid.value(it.value),
        ttlMs: valid.duration(it.ttlMs),
        maxAgeMs: valid.duration(it.maxAgeMs),
        renew: it.renew || undefined,
        expected: valid.stamp(it.expected),
        tags: it.setsTags ? valid.tags(it.tags) : undefined,
        inheritedTags: optionalTags(it.inheritedTags, maxFormerTags),
        prefixes: optionalTags(it.prefixes, maxPrefixes),
      };
      const { ifReserved, isInternal } = it;
      return { type, key: valid.key(it.key), session, ifReserved, isInternal };
    }
    case "reserve":
      return { type, key: valid.key(it.key), tags: valid.tags(it.tags) };
    case "retain":
      return {
        type,
        key: valid.key(it.key),
        tags: valid.tags(it.tags, maxFormerTags),
        expected: valid.stamp(it.expected),
        prefixes: optionalTags(it.prefixes, maxPrefixes),
      };
    case "touch":
      return { type, key: valid.key(it.key), ttlMs: valid.duration(it.ttlMs), ifNoTtl: it.ifNoTtl };
    case "end":
      return {
        type,
        key: valid.key(it.key),
        revokes: it.revokes,
        ifTagged: valid.tag(it.ifTagged),
        ifPrefixed: valid.tag(it.ifPrefixed),
      };
    case "change":
      if (it.operations.length > changeLimits.operations) malformed();
      return {
        type,
        key: valid.key(it.key),
        operations: it.operations.map(readOperation),
        prefixes: valid.tags(it.prefixes, maxPrefixes),
        maxValueBytes: valid.integer(it.maxValueBytes, tableLimits.maxEntrySizeBytes),
      };
    case "search":
      return { type, tag: valid.tag(it.tag), after: valid.key(it.after) };
    case "scan":
      return { type, request: valid.value(it.request) };
    default:
      return malformed();
  }
}

function optionalTags(tags: string[], maxCount: number): readonly string[] | undefined {
  return tags.length > 0 ? valid.tags(tags, maxCount) : undefined;
}

function readOperation(it: wire.Operation): Operation {
  if (it.conditions.length > conditions.length) malformed();
  return {
    type: valid.name(operationTypes, it.type),
    conditions: it.conditions.map((name) => valid.name(conditions, name)),
    keepsTtl: it.keepsTtl,
    returnsString: it.returnsString,
    ttlMs: valid.duration(it.ttlMs),
    ifVersion: valid.stamp(it.ifVersion),
    // The primary checks the size of what is stored, and refuses only that call.
    value: it.value,
    operand: it.operand,
  };
}

function reliefToWire(message: ReliefMessage): Init<wire.ReliefMessage> {
  if (message.type !== "response") return { kind: oneofOf(message) };
  const { id, mayCache, maxCacheMs, result = { type: "renewed" } } = message;
  if (result.type !== "session" && result.type !== "ended") return { id, kind: oneofOf(result) };
  const outcomes = result.outcomes && { outcomes: result.outcomes.map(outcomeToWire) };
  return { id, mayCache, maxCacheMs, kind: oneofOf({ ...result, outcomes }) };
}

function outcomeToWire(outcome: Outcome): Init<wire.Outcome> {
  if (outcome === undefined) return {};
  if (typeof outcome === "number") return { kind: { case: "number", value: outcome } };
  if (typeof outcome === "string") return { kind: { case: "failure", value: outcome } };
  return { kind: { case: outcome.isHash ? "hash" : "string", value: outcome.value } };
}

function readReliefMessage(message: wire.ReliefMessage): ReliefMessage {
  const { case: type, value: it } = message.kind;
  if (type === "missed" || type === "leaving" || type === "reroute") return { type };
  if (type === "invalidate") return { type, keys: it.keys.map(valid.key) };
  if (type === "recall") return { type, partitions: it.partitions.map(valid.partition) };
  if (type === "event")
    return { type, kind: valid.name(eventKinds, it.kind), key: valid.key(it.key) };
  return {
    type: "response",
    id: valid.number(message.id),
    result: type === "renewed" ? undefined : readResult(message.kind),
    mayCache: type === "session" && message.mayCache,
    maxCacheMs: type === "session" ? valid.duration(message.maxCacheMs) : undefined,
  };
}

function readResult({ case: type, value: it }: wire.ReliefMessage["kind"]): CallResult {
  switch (type) {
    case "session":
      return {
        type,
        value: valid.value(it.value),
        version: valid.stamp(it.version) ?? malformed(),
        expiresInMs: valid.number(it.expiresInMs),
        hardExpiresInMs: valid.number(it.hardExpiresInMs),
        ownTtlMs: valid.duration(it.ownTtlMs),
        ageMs: valid.number(it.ageMs),
        isNew: it.isNew,
        isHash: it.isHash || undefined,
        isDropped: it.isDropped || undefined,
        outcomes: it.outcomes?.outcomes.map(readOutcome),
      };
    case "ended":
      return {
        type,
        wasAlive: it.wasAlive,
        isDropped: it.isDropped || undefined,
        outcomes: it.outcomes?.outcomes.map(readOutcome),
      };
    case "refused":
      return { type, reason: valid.name(reasons, it.reason) };
    case "keys":
      return {
        type,
        keys: it.keys.map(valid.key),
        next: valid.key(it.next),
        evictionPolicy: it.evictionPolicy,
      };
    case "scanned":
      return { type, page: it.page };
    case "oversized":
      return { type, sizeBytes: it.sizeBytes };
    case "moved":
    case "overloaded":
    case "unknown":
      return { type };
    default:
      return malformed();
  }
}

/** A value is a copy. */
function readOutcome({ kind }: wire.Outcome): Outcome {
  if (kind.case === undefined) return undefined;
  if (kind.case === "number") return valid.number(kind.value);
  if (kind.case === "failure") return valid.name(failures, kind.value);
  return { value: Buffer.from(valid.value(kind.value)), isHash: kind.case === "hash" };
}
