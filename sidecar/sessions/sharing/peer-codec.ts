/**
 * The wire format between the relief pods of a tier. A channel of the service `ring` begins with
 * the tier's name. Each later message is a batch of the messages below. The fields are those of
 * channel-codec.ts. A record is a value in the layout of record-bytes.ts, a name is a value in
 * UTF-8, and `x…` is a 32-bit count and that many x.
 *
 *     from the pod that opened the channel               back on the same channel
 *     0 ping       sentAt                                7 pong      sentAt time growth ad
 *     1 heartbeat  view status round claim…              8 votes     view status round
 *     2 release    view status claim…                    9 written   by call inSync
 *     3 write      by call view [term] entry             10 found    by call inSync [record]
 *     4 read       by call view term key                 11 searched by call inSync complete entry…
 *     5 search     by call view tag partition [after]    12 copied   by call inSync view [cursor]
 *     6 copy       by call view cursor cutoff digests                (partition term)… entry…
 *                                                        13 outdated by call view
 *
 *     entry   key record              cursor  partition [after]
 *     claim   partition term isWon    status  highestTerm flags
 *     view    a value: epoch member… next… (name generation)…, where a member is two names
 *     ad      a value: the pod's features, in the encoding of peers/negotiation/ad.ts
 */
import { adLimits, decodeAd, encodeAd, type FeatureAd } from "../../peers/negotiation/index.ts";
import {
  digestBytes,
  type Member,
  type RingRequest,
  type RingResponse,
  type View,
} from "../../ring/engine/index.ts";
import { type Cursor, type Entry, partitionCount } from "../../store/records/index.ts";
import { keyBytes, type RecordLayout, recordSize } from "../../store/record-bytes.ts";
import type { Claim, ElectionMessage } from "../engine/election.ts";
import type { PeerMessage } from "../engine/relief-engine.ts";
import { decodeAll, malformed, Reader, tagBytes, Writer } from "./wire.ts";

/** The service of the channels between relief pods. */
export const peerService = "ring";

/** The state of a pod that the engine does not know. */
export interface Pong {
  readonly type: "pong";
  /** When the ping was sent, on the clock of its sender. */
  readonly sentAtMs: number;
  /** The host's wall clock, in ms since 1970. */
  readonly epochMs: number;
  /** By how much a value may grow in its store. Infinity: new records fit too. */
  readonly growthBytes: number;
  /** The features that it supports, such as record layouts. */
  readonly ad: FeatureAd;
}

/** A message on a channel between relief pods. */
export type WireMessage = PeerMessage | { readonly type: "ping"; readonly sentAtMs: number } | Pong;

const kinds = [
  "ping",
  "heartbeat",
  "release",
  "write",
  "read",
  "search",
  "copy",
  "pong",
  "votes",
  "written",
  "found",
  "searched",
  "copied",
  "outdated",
] as const;
const codes = new Map<string, number>(kinds.map((kind, code) => [kind, code]));

/** No message is longer, without its view, lists and records. */
const maxFixedBytes = 80;
/**
 * Each pod computes the owners of all partitions, which would take a minute for thousands of
 * members.
 */
const maxMembers = 128;
/** The last time that a `Date` can have. */
const maxEpochMs = 8.64e15;

/** An upper bound of the bytes of a message. */
export function maxBytesOf(message: WireMessage): number {
  return maxFixedBytes + variableBytesOf(message);
}

/** Returns a new buffer, which the caller owns. */
export function encodePeerMessages(
  messages: readonly WireMessage[],
  layout?: RecordLayout,
): Uint8Array {
  const writer = new Writer(
    messages.reduce((sum, it) => sum + maxBytesOf(it), 0),
    layout,
  );
  for (const message of messages) {
    if (message.type === "election") writeElection(writer, message.view, message.message);
    else if (message.type === "ping" || message.type === "pong") {
      writeKind(writer, message.type);
      writer.double(message.sentAtMs);
      if (message.type === "ping") continue;
      writer.double(message.epochMs);
      writer.double(message.growthBytes);
      writer.value(encodeAd(message.ad));
    } else {
      const { type, call } = message.type === "request" ? message.request : message.response;
      writeKind(writer, type);
      writer.flag(message.by === "owner");
      writer.double(call);
      if (message.type === "request") writeRequest(writer, message.request);
      else writeResponse(writer, message.response);
    }
  }
  return writer.written;
}

/** @returns undefined if a message is malformed or out of bounds. Values are views of `bytes`. */
export function decodePeerMessages(bytes: Uint8Array): WireMessage[] | undefined {
  return decodeAll(bytes, readMessage);
}

function writeKind(writer: Writer, kind: (typeof kinds)[number]): void {
  writer.byte(codes.get(kind) ?? kinds.length);
}

function readMessage(reader: Reader): WireMessage {
  const type = kinds[reader.byte()] ?? malformed();
  switch (type) {
    case "ping":
      return { type, sentAtMs: reader.double() };
    case "pong": {
      const [sentAtMs, epochMs] = [reader.double(), reader.double()];
      if (epochMs < 0 || epochMs > maxEpochMs) malformed();
      const growthBytes = reader.double();
      const decoded = decodeAd(reader.value(adLimits.maxAdBytes));
      return decoded.ok ? { type, sentAtMs, epochMs, growthBytes, ad: decoded.ad } : malformed();
    }
    case "heartbeat":
    case "votes":
    case "release":
      return { type: "election", view: readView(reader), message: readElection(reader, type) };
    case "write":
    case "read":
    case "search":
    case "copy":
      return { type: "request", by: readPart(reader), request: readRequest(reader, type) };
    default:
      return { type: "response", by: readPart(reader), response: readResponse(reader, type) };
  }
}

function readPart(reader: Reader): "owner" | "coordinator" {
  return reader.flag() ? "owner" : "coordinator";
}

function variableBytesOf(message: WireMessage): number {
  if (message.type === "ping") return 0;
  if (message.type === "pong") return encodeAd(message.ad).length;
  if (message.type === "election") {
    const { view, message: election } = message;
    const claimCount = election.type === "votes" ? 0 : election.claims.length;
    return encodeView(view).length + election.status.flags.length + 17 * claimCount;
  }
  const body = message.type === "request" ? message.request : message.response;
  const viewBytes = "view" in body ? encodeView(body.view).length : 0;
  switch (body.type) {
    case "write":
      return viewBytes + recordSize(body.entry[1]);
    case "copy":
      return viewBytes + body.digests.bytes.length;
    case "found":
      return body.record === undefined ? 0 : recordSize(body.record);
    case "searched":
      return entryBytesOf(body.entries);
    case "copied":
      return viewBytes + entryBytesOf(body.entries) + 16 * body.terms.size;
    default:
      return viewBytes;
  }
}

function entryBytesOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, [, record]) => sum + keyBytes + 4 + recordSize(record), 0);
}

function writeElection(writer: Writer, view: View, message: ElectionMessage): void {
  writeKind(writer, message.type);
  writer.value(encodeView(view));
  writer.double(message.status.highestTerm);
  writer.value(message.status.flags);
  if (message.type !== "release") writer.double(message.round);
  if (message.type === "votes") return;
  writer.word(message.claims.length);
  for (const { partition, term, isWon } of message.claims) {
    writer.double(partition);
    writer.double(term);
    writer.flag(isWon);
  }
}

function readElection(reader: Reader, type: ElectionMessage["type"]): ElectionMessage {
  const status = { highestTerm: reader.integer(), flags: reader.value(partitionCount) };
  const readClaim = (): Claim => {
    return { partition: readPartition(reader), term: reader.integer(), isWon: reader.flag() };
  };
  if (type === "release") return { type, status, claims: reader.list(readClaim) };
  const round = reader.integer();
  if (type === "votes") return { type, status, round };
  return { type, status, round, claims: reader.list(readClaim) };
}

function writeRequest(writer: Writer, request: RingRequest): void {
  writer.value(encodeView(request.view));
  switch (request.type) {
    case "write":
      writer.flag(request.term !== undefined);
      if (request.term !== undefined) writer.double(request.term);
      writeEntry(writer, request.entry);
      return;
    case "read":
      writer.double(request.term);
      writer.latin1(request.key, keyBytes);
      return;
    case "search":
      writer.latin1(request.tag, tagBytes);
      writeCursor(writer, request);
      return;
    case "copy":
      writeCursor(writer, request.from);
      writer.double(request.digests.cutoffMs);
      writer.value(request.digests.bytes);
  }
}

function readRequest(reader: Reader, type: RingRequest["type"]): RingRequest {
  const call = reader.integer();
  const view = readView(reader);
  switch (type) {
    case "write": {
      const term = reader.flag() ? reader.integer() : undefined;
      return { type, call, view, term, entry: readEntry(reader) };
    }
    case "read":
      return { type, call, view, term: reader.integer(), key: reader.latin1(keyBytes) };
    case "search":
      return { type, call, view, tag: reader.latin1(tagBytes), ...readCursor(reader) };
    case "copy": {
      const from = readCursor(reader);
      const digests = {
        cutoffMs: reader.double(),
        bytes: reader.value(digestBytes * partitionCount),
      };
      return digests.bytes.length % digestBytes === 0
        ? { type, call, view, from, digests }
        : malformed();
    }
  }
}

function writeResponse(writer: Writer, response: RingResponse): void {
  if (response.type !== "outdated") writer.flag(response.inSync);
  if ("view" in response) writer.value(encodeView(response.view));
  if (response.type === "found") {
    writer.flag(response.record !== undefined);
    if (response.record !== undefined) writer.record(response.record);
  } else if (response.type === "searched") writer.flag(response.isComplete);
  else if (response.type === "copied") {
    writer.flag(response.next !== undefined);
    if (response.next !== undefined) writeCursor(writer, response.next);
    writer.word(response.terms.size);
    for (const [partition, term] of response.terms) {
      writer.double(partition);
      writer.double(term);
    }
  }
  if (!("entries" in response)) return;
  writer.word(response.entries.length);
  for (const entry of response.entries) writeEntry(writer, entry);
}

function readResponse(reader: Reader, type: RingResponse["type"]): RingResponse {
  const call = reader.integer();
  if (type === "outdated") return { type, call, view: readView(reader) };
  const inSync = reader.flag();
  switch (type) {
    case "written":
      return { type, call, inSync };
    case "found":
      return { type, call, inSync, record: reader.flag() ? reader.record() : undefined };
    case "searched": {
      const isComplete = reader.flag();
      return { type, call, inSync, isComplete, entries: reader.list(() => readEntry(reader)) };
    }
    case "copied": {
      const view = readView(reader);
      const next = reader.flag() ? readCursor(reader) : undefined;
      const terms = new Map(reader.list(() => [readPartition(reader), reader.integer()] as const));
      const entries = reader.list(() => readEntry(reader));
      return { type, call, inSync, view, next, terms, entries };
    }
  }
}

function writeEntry(writer: Writer, [key, record]: Entry): void {
  writer.latin1(key, keyBytes);
  writer.record(record);
}

function readEntry(reader: Reader): Entry {
  return [reader.latin1(keyBytes), reader.record()];
}

function writeCursor(
  writer: Writer,
  { partition, after }: { readonly partition: number; readonly after?: string | undefined },
): void {
  writer.double(partition);
  writer.optionalLatin1(after, keyBytes);
}

function readCursor(reader: Reader): Cursor {
  const partition = readPartition(reader);
  const after = reader.optionalLatin1(keyBytes);
  return after === undefined ? { partition } : { partition, after };
}

function readPartition(reader: Reader): number {
  return reader.integer(partitionCount - 1);
}

/** The same few views come with thousands of requests, so both directions are cached. */
const encodedViews = new WeakMap<View, Uint8Array>();
const decodedViews = new Map<string, View>();
const maxDecodedViews = 256;
const maxViewBytes = 131_072;

function encodeView(view: View): Uint8Array {
  const known = encodedViews.get(view);
  if (known !== undefined) return known;
  const { number, members, next = [] } = view.epoch;
  const names = [...members, ...next].flatMap(({ nodeId, zone = "" }) => [nodeId, zone]);
  const allNames = [...names, ...view.generations.keys()];
  const writer = new Writer(allNames.reduce((sum, { length }) => sum + 12 + 3 * length, 20));
  writer.double(number);
  for (const list of [members, next]) {
    writer.word(list.length);
    for (const { nodeId, zone = "" } of list) {
      writer.value(Buffer.from(nodeId));
      writer.value(Buffer.from(zone));
    }
  }
  writer.word(view.generations.size);
  for (const [nodeId, generation] of view.generations) {
    writer.value(Buffer.from(nodeId));
    writer.double(generation);
  }
  // Copied out of Node's buffer pool, which it would otherwise keep alive.
  const bytes = new Uint8Array(writer.written);
  encodedViews.set(view, bytes);
  return bytes;
}

function readView(reader: Reader): View {
  const bytes = reader.value(maxViewBytes);
  const text = bytes.toString("latin1");
  const known = decodedViews.get(text);
  if (known !== undefined) return known;
  const view = decodeView(new Reader(bytes));
  if (decodedViews.size >= maxDecodedViews) decodedViews.clear();
  decodedViews.set(text, view);
  return view;
}

function decodeView(reader: Reader): View {
  const readName = (): string => reader.value().toString();
  const readMember = (): Member => {
    const [nodeId, zone] = [readName(), readName()];
    return zone === "" ? { nodeId } : { nodeId, zone };
  };
  const number = reader.integer();
  const [members, next] = [reader.list(readMember), reader.list(readMember)];
  if (members.length === 0 || Math.max(members.length, next.length) > maxMembers) malformed();
  const generations = new Map(reader.list(() => [readName(), reader.integer()] as const));
  return {
    epoch: next.length === 0 ? { number, members } : { number, members, next },
    generations,
  };
}
