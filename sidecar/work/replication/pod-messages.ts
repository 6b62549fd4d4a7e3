/** Builds Term, Charge and Confirmed messages, and splits long lists over several messages. */
import { create } from "@bufbuild/protobuf";
import {
  type Charge as ChargeMessage,
  type Confirmed,
  type Term as TermMessage,
  TermSchema,
} from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { Term } from "../../terms/queue-term.ts";
import type { Charge } from "../core/memory-charge.ts";

/** The limits of one message. A single larger entry gets a message of its own. */
const messageLimits = { entries: 500, bytes: 262_144 } as const;

export function termToMessage(term: Term): TermMessage {
  return create(TermSchema, term);
}

export function chargeToMessage(charge: Charge): ChargeMessage {
  return { $typeName: "spillway.queues.v1.Charge", ...charge };
}

export function confirmedMessage(primarySince: number, stream: number, index: number): Confirmed {
  const $typeName = "spillway.queues.v1.Confirmed";
  return { $typeName, primarySince, stream, index, isDeclined: false, lacksRequest: false };
}

/** Splits a list, in order, into parts that each fit in a message. */
export function inMessages<T>(entries: readonly T[], bytesOf: (entry: T) => number): T[][] {
  const parts: T[][] = [];
  let part: T[] = [];
  let bytes = 0;
  for (const entry of entries) {
    const entryBytes = bytesOf(entry);
    const isFull = part.length >= messageLimits.entries || bytes + entryBytes > messageLimits.bytes;
    if (isFull || parts.length === 0) {
      part = [];
      bytes = 0;
      parts.push(part);
    }
    part.push(entry);
    bytes += entryBytes;
  }
  return parts;
}
