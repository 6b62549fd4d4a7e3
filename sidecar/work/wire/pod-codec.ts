/**
 * Encodes, decodes and validates the messages between the pods of a replicated queue. The options
 * of a forwarded add are not validated here, because the queue refuses only that add for them.
 */
import { podMessageCodec } from "../../../proto/gen/codecs/queues-replication.ts";
import {
  type AddResult,
  type Changes,
  type Charge,
  type Confirmed,
  type Forward,
  type Member,
  type PodMessage,
  type Results,
  type Term,
  type Version,
} from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { MessageBytes } from "../../../runtime/pure/collections/gathered-bytes.ts";
import { SlabAllocator } from "../../../runtime/pure/collections/slab-allocator.ts";
import { isJobId } from "../core/job-id.ts";
import { isCounter, isTime, isValidInfo, isValidRecord } from "./record-codec.ts";
import { workMessageLimits } from "./work-messages.ts";

/** Decoded payloads share these slabs, because they are freed in about the order of arrival. */
const payloads = new SlabAllocator();

/** The result refers to the message's long payloads. */
export function encodePodMessage(message: PodMessage): MessageBytes {
  return podMessageCodec.encodeGathered(message);
}

/**
 * The result refers to none of `bytes`.
 * @returns undefined if the message is malformed or has values out of range.
 */
export function decodePodMessage(bytes: Uint8Array): PodMessage | undefined {
  const message = podMessageCodec.tryDecode(bytes, payloads);
  if (message === undefined) return undefined;
  const { term, kind } = message;
  const isValid =
    (term === undefined || isValidTerm(term)) &&
    (kind.case !== "changes" || isValidChanges(kind.value)) &&
    (kind.case !== "confirmed" || isValidConfirmed(kind.value)) &&
    (kind.case !== "forward" || isValidForward(kind.value)) &&
    (kind.case !== "results" || isValidResults(kind.value));
  return isValid ? message : undefined;
}

function isValidTerm({ number, queueId, primarySince, primary, backup }: Term): boolean {
  return (
    [number, queueId, primarySince].every((it) => isCounter(it) && it > 0) &&
    isValidMember(primary) &&
    (backup === undefined || (isValidMember(backup) && backup.nodeId !== primary?.nodeId))
  );
}

function isValidMember(member: Member | undefined): boolean {
  const length = member?.nodeId.length ?? 0;
  return (
    length > 0 && length <= workMessageLimits.nameLength && isCounter(member?.incarnation ?? 0)
  );
}

function isValidVersion(version: Version | undefined): boolean {
  return version !== undefined && isCounter(version.primarySince) && isCounter(version.tick);
}

function isValidChanges(changes: Changes): boolean {
  const { records, version, base, index, proposedIn, lastSequence, lastOutcome } = changes;
  return (
    [index, proposedIn, lastSequence, lastOutcome].every(isCounter) &&
    changes.forwardedNumbers.every(isCounter) &&
    isValidCharge(changes.charge) &&
    isValidVersion(version) &&
    isValidVersion(base ?? version) &&
    records?.records.every(isValidRecord) === true
  );
}

function isValidConfirmed({ index, limit, others }: Confirmed): boolean {
  return isCounter(index) && isValidCharge(limit) && isValidCharge(others);
}

function isValidCharge(charge: Charge | undefined): boolean {
  if (charge === undefined) return true;
  const { heapBytes, totalBytes, endedBytes, expendableBytes, batchWeight, keyBytes } = charge;
  return [heapBytes, totalBytes, endedBytes, expendableBytes, batchWeight, keyBytes].every(
    isCounter,
  );
}

function isValidForward({ round, adds, watched, unwatched }: Forward): boolean {
  return (
    isCounter(round) &&
    adds.every(({ number, id }) => isCounter(number) && isJobId(id)) &&
    watched.every(isJobId) &&
    unwatched.every(isJobId)
  );
}

function isValidResults({ adds, ended }: Results): boolean {
  return adds.every(isValidResult) && ended.every(isValidInfo);
}

function isValidResult({ number, id, refusal }: AddResult): boolean {
  const { retryAfterMs = 0 } = refusal ?? {};
  const isRetryValid = retryAfterMs >= 0 && isTime(retryAfterMs);
  return isCounter(number) && (id === "" || isJobId(id)) && isRetryValid;
}
