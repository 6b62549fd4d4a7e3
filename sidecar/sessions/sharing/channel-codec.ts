/**
 * The wire format of a channel between a front and a relief pod. The channel has the service
 * `sessions`. Its first message names the tier and the member. Each later one is a batch of the
 * messages below, usually all that one tick of the event loop has produced.
 *
 * The format is fixed and not protobuf, because every read miss and every write passes through it.
 * Numbers are little-endian. An id or a duration (ms) is a double, and an absent duration is -1. A
 * key has 24 bytes, a tag 8, a version 8. A flag is one byte, 0 or 1, and `[x]` is a flag that says
 * whether x follows. A value is a 32-bit length and the bytes. Each message begins with its code.
 *
 *     from a front                             from a relief pod
 *     0 confirm                                0 leaving
 *     1 goodbye                                1 invalidate  count(32) key…
 *     2 renew    id                            2 recall      count(32) partition(16)…
 *     3 read     id key                        3 renewed     id
 *     4 peek     id key tag withValue          4 session     id mayCache maxCache isNew version
 *     5 write    id key ifReserved isInternal                expiresIn hardExpiresIn ownTtl age
 *                ttl maxAge [expected]                       isHash [value] [outcomes]
 *                [tags] value prefixes         5 ended       id wasAlive [outcomes]
 *     6 touch    id key ttl                    6 refused     id reason(8)
 *     7 end      id key revokes [tag]          7 keys        id [next] count(32) key…
 *     8 search   id tag [after]                8 moved       id
 *     9 reserve  id key tags                   9 unknown     id
 *    10 subscribe                             10 event       kind(8) key
 *    11 unsubscribe                           11 missed
 *    20 change   id key change                12 reroute
 *    21 scan     id value                     13 scanned     id value
 *
 * Tags and prefixes have a count of 8 bits. change-codec.ts has the format of a change and of its
 * outcomes.
 */
import { keyBytes } from "../../store/record-bytes.ts";
import { maxPrefixes } from "../../store/records/index.ts";
import {
  type Call,
  type CallResult,
  type FrontMessage,
  type ReliefMessage,
  valueBytesOf,
} from "../engine/messages.ts";
import {
  maxOperationBytes,
  outcomeBytesOf,
  readChange,
  readOutcomes,
  writeChange,
  writeOutcomes,
} from "./change-codec.ts";
import { decodeAll, malformed, type Reader, tagBytes, Writer } from "./wire.ts";

/** The service of the channels between fronts and relief pods. */
export const channelService = "sessions";
/** The service of such a channel between a front and a relay (relays.ts). */
export const relayService = "relay";
/** The service of its other half, between the relay and a relief pod. */
export const relayedService = "relayed";

/** No message is longer, without its value and its list of keys or partitions. */
const maxFixedBytes = 145;

const frontCodes = {
  confirm: 0,
  goodbye: 1,
  renew: 2,
  read: 3,
  peek: 4,
  write: 5,
  touch: 6,
  end: 7,
  search: 8,
  reserve: 9,
  subscribe: 10,
  unsubscribe: 11,
  change: 20,
  scan: 21,
} as const;

const reliefCodes = {
  leaving: 0,
  invalidate: 1,
  recall: 2,
  renewed: 3,
  session: 4,
  ended: 5,
  refused: 6,
  keys: 7,
  moved: 8,
  unknown: 9,
  event: 10,
  missed: 11,
  reroute: 12,
  scanned: 13,
} as const;

const reasons = ["none", "ended", "revoked", "conflict", "full", "hash", "large"] as const;
const eventKinds = ["arrive", "delete", "revoke"] as const;

/** Returns a new buffer, which the caller owns. */
export function encodeFrontMessages(messages: readonly FrontMessage[]): Uint8Array {
  let maxBytes = messages.length * maxFixedBytes;
  for (const message of messages) {
    const call = message.type === "request" ? message.call : undefined;
    maxBytes += valueBytesOf(call);
    if (call?.type === "change") maxBytes += call.operations.length * maxOperationBytes;
  }
  const writer = new Writer(maxBytes);
  for (const message of messages) {
    if (message.type !== "request") writer.byte(frontCodes[message.type]);
    else {
      writer.byte(frontCodes[message.call?.type ?? "renew"]);
      writer.double(message.id);
      if (message.call !== undefined) writeCall(writer, message.call);
    }
  }
  return writer.written;
}

/** @returns undefined if a message is malformed or out of bounds. Values are views of `bytes`. */
export function decodeFrontMessages(bytes: Uint8Array): FrontMessage[] | undefined {
  return decodeAll(bytes, readFrontMessage);
}

/** Returns a new buffer, which the caller owns. */
export function encodeReliefMessages(messages: readonly ReliefMessage[]): Uint8Array {
  let maxBytes = 0;
  for (const message of messages) maxBytes += maxFixedBytes + variableBytesOf(message);
  const writer = new Writer(maxBytes);
  for (const message of messages) {
    if (message.type === "response") {
      writer.byte(reliefCodes[message.result?.type ?? "renewed"]);
      writer.double(message.id);
      if (message.result?.type === "session") {
        writer.flag(message.mayCache === true);
        writer.double(message.maxCacheMs ?? -1);
      }
      if (message.result !== undefined) writeResult(writer, message.result);
      continue;
    }
    writer.byte(reliefCodes[message.type]);
    if (message.type === "invalidate") writer.keys(message.keys);
    else if (message.type === "recall") writer.partitions(message.partitions);
    else if (message.type === "event") {
      writer.byte(eventKinds.indexOf(message.kind));
      writer.latin1(message.key, keyBytes);
    }
  }
  return writer.written;
}

/** @returns undefined if a message is malformed or out of bounds. Values are views of `bytes`. */
export function decodeReliefMessages(bytes: Uint8Array): ReliefMessage[] | undefined {
  return decodeAll(bytes, readReliefMessage);
}

/** The size of a message's value or list. */
export function variableBytesOf(message: ReliefMessage): number {
  if (message.type === "invalidate") return message.keys.length * keyBytes;
  if (message.type === "recall") return message.partitions.length * 2;
  if (message.type === "event") return keyBytes;
  const result = message.type === "response" ? message.result : undefined;
  if (result?.type === "scanned") return result.page.length;
  if (result?.type === "keys") return result.keys.length * keyBytes;
  if (result?.type === "ended") return outcomeBytesOf(result.outcomes);
  if (result?.type !== "session") return 0;
  return (result.value?.length ?? 0) + outcomeBytesOf(result.outcomes);
}

function writeCall(writer: Writer, call: Call): void {
  if (call.type === "scan") {
    writer.value(call.request);
    return;
  }
  if (call.type === "search") {
    writer.latin1(call.tag, tagBytes);
    writer.optionalLatin1(call.after, keyBytes);
    return;
  }
  writer.latin1(call.key, keyBytes);
  if (call.type === "peek") {
    writer.latin1(call.tag, tagBytes);
    writer.flag(call.withValue);
  } else if (call.type === "write") {
    const { value, ttlMs, maxAgeMs, expected, tags, prefixes = [] } = call.session;
    writer.flag(call.ifReserved === true);
    writer.flag(call.isInternal === true);
    writer.double(ttlMs ?? -1);
    writer.double(maxAgeMs ?? -1);
    writer.flag(expected !== undefined);
    if (expected !== undefined) writer.version(expected);
    writer.flag(tags !== undefined);
    if (tags !== undefined) writer.tags(tags);
    writer.value(value);
    writer.tags(prefixes);
  } else if (call.type === "change") writeChange(writer, call);
  else if (call.type === "touch") writer.double(call.ttlMs ?? -1);
  else if (call.type === "reserve") writer.tags(call.tags);
  else if (call.type === "end") {
    writer.flag(call.revokes);
    writer.optionalLatin1(call.ifTagged, tagBytes);
  }
}

function readFrontMessage(reader: Reader): FrontMessage {
  const code = reader.byte();
  if (code === frontCodes.confirm) return { type: "confirm" };
  if (code === frontCodes.goodbye) return { type: "goodbye" };
  if (code === frontCodes.subscribe) return { type: "subscribe" };
  if (code === frontCodes.unsubscribe) return { type: "unsubscribe" };
  const id = reader.double();
  if (code === frontCodes.renew) return { type: "request", id };
  return { type: "request", id, call: readCall(reader, code) };
}

function readCall(reader: Reader, code: number): Call {
  if (code === frontCodes.scan) return { type: "scan", request: reader.value() };
  if (code === frontCodes.search) {
    return { type: "search", tag: reader.latin1(tagBytes), after: reader.optionalLatin1(keyBytes) };
  }
  const key = reader.latin1(keyBytes);
  switch (code) {
    case frontCodes.read:
      return { type: "read", key };
    case frontCodes.peek:
      return { type: "peek", key, tag: reader.latin1(tagBytes), withValue: reader.flag() };
    case frontCodes.reserve:
      return { type: "reserve", key, tags: reader.tags() };
    case frontCodes.write: {
      const ifReserved = reader.flag();
      const isInternal = reader.flag();
      const session = {
        ttlMs: reader.optionalDuration(),
        maxAgeMs: reader.optionalDuration(),
        expected: reader.flag() ? reader.version() : undefined,
        tags: reader.flag() ? reader.tags() : undefined,
        value: reader.value(),
      };
      const prefixes = reader.tags(maxPrefixes);
      const prefixed = prefixes.length === 0 ? session : { ...session, prefixes };
      return { type: "write", key, session: prefixed, ifReserved, isInternal };
    }
    case frontCodes.change:
      return { type: "change", key, ...readChange(reader) };
    case frontCodes.touch:
      return { type: "touch", key, ttlMs: reader.optionalDuration() };
    case frontCodes.end:
      return {
        type: "end",
        key,
        revokes: reader.flag(),
        ifTagged: reader.optionalLatin1(tagBytes),
      };
    default:
      return malformed();
  }
}

function writeResult(writer: Writer, result: CallResult): void {
  if (result.type === "session") {
    writer.flag(result.isNew);
    writer.version(result.version);
    writer.double(result.expiresInMs);
    writer.double(result.hardExpiresInMs);
    writer.double(result.ownTtlMs ?? -1);
    writer.double(result.ageMs);
    writer.flag(result.isHash === true);
    writer.flag(result.value !== undefined);
    if (result.value !== undefined) writer.value(result.value);
    writeOutcomes(writer, result.outcomes);
  } else if (result.type === "ended") {
    writer.flag(result.wasAlive);
    writeOutcomes(writer, result.outcomes);
  } else if (result.type === "refused") writer.byte(reasons.indexOf(result.reason));
  else if (result.type === "scanned") writer.value(result.page);
  else if (result.type === "keys") {
    writer.optionalLatin1(result.next, keyBytes);
    writer.keys(result.keys);
  }
}

function readReliefMessage(reader: Reader): ReliefMessage {
  const code = reader.byte();
  if (code === reliefCodes.leaving) return { type: "leaving" };
  if (code === reliefCodes.invalidate) return { type: "invalidate", keys: reader.keys() };
  if (code === reliefCodes.recall) return { type: "recall", partitions: reader.partitions() };
  if (code === reliefCodes.missed) return { type: "missed" };
  if (code === reliefCodes.reroute) return { type: "reroute" };
  if (code === reliefCodes.event) {
    const kind = eventKinds[reader.byte()] ?? malformed();
    return { type: "event", kind, key: reader.latin1(keyBytes) };
  }
  const id = reader.double();
  const mayCache = code === reliefCodes.session && reader.flag();
  const maxCacheMs = code === reliefCodes.session ? reader.optionalDuration() : undefined;
  return { type: "response", id, result: readResult(reader, code), mayCache, maxCacheMs };
}

function readResult(reader: Reader, code: number): CallResult | undefined {
  switch (code) {
    case reliefCodes.renewed:
      return undefined;
    case reliefCodes.session:
      return {
        type: "session",
        isNew: reader.flag(),
        version: reader.version(),
        expiresInMs: reader.double(),
        hardExpiresInMs: reader.double(),
        ownTtlMs: reader.optionalDuration(),
        ageMs: reader.double(),
        isHash: reader.flag() || undefined,
        value: reader.flag() ? reader.value() : undefined,
        outcomes: readOutcomes(reader),
      };
    case reliefCodes.ended:
      return { type: "ended", wasAlive: reader.flag(), outcomes: readOutcomes(reader) };
    case reliefCodes.refused:
      return { type: "refused", reason: reasons[reader.byte()] ?? malformed() };
    case reliefCodes.keys:
      return { type: "keys", next: reader.optionalLatin1(keyBytes), keys: reader.keys() };
    case reliefCodes.scanned:
      return { type: "scanned", page: reader.value(Infinity) };
    case reliefCodes.moved:
      return { type: "moved" };
    case reliefCodes.unknown:
      return { type: "unknown" };
    default:
      return malformed();
  }
}
