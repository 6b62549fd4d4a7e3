/** Serializes the state of consensus.ts, as a ring.proto message and as a file. */
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { crc32 } from "node:zlib";
import { create, fromJson, fromJsonString, toJson } from "@bufbuild/protobuf";
import { StructSchema } from "@bufbuild/protobuf/wkt";
import {
  type Acceptor,
  AcceptorSchema,
  type Ballot,
  type Epoch,
  type Member,
  type RingState,
  RingStateSchema,
} from "../../../proto/gen/spillway/ring/v1/ring_pb.ts";
import { errorMessage } from "../../../runtime/error-message.ts";
import { NodeError } from "../../../runtime/node-error.ts";
import { isNodeId } from "../../../runtime/pure/node-id.ts";
import { readMessage } from "../../../runtime/pure/read-message.ts";
import { UnknownFormatError } from "../../../runtime/pure/unknown-format.ts";
import { type AcceptorState, maxMembers, type RingEpoch } from "../ring/index.ts";

/** A spec of 64 KiB, the lists of certificates, and two epochs. */
const maxMessageBytes = 96 * 1_024;
/** The member `format` of the file. Raise it when `Acceptor` or the other members change. */
const formatVersion = 2;

export function acceptorMessageOf({ epoch, promised, accepted, isVoter }: AcceptorState): Acceptor {
  const messageOf = (it: RingEpoch | undefined) =>
    it && { ...it, members: [...it.members], next: [...(it.next ?? [])] };
  return create(AcceptorSchema, {
    epoch: messageOf(epoch),
    promised,
    acceptedBallot: accepted?.ballot,
    accepted: messageOf(accepted?.value),
    isVoter,
  });
}

export function acceptorStateOf(message: Acceptor): AcceptorState {
  const { epoch, promised, acceptedBallot, accepted, isVoter } = message;
  const ballotOf = ({ round, proposer }: Ballot) => ({ round, proposer });
  return {
    epoch: epoch && epochOf(epoch),
    promised: promised && ballotOf(promised),
    accepted: accepted &&
      acceptedBallot && { ballot: ballotOf(acceptedBallot), value: epochOf(accepted) },
    isVoter,
  };
}

function epochOf({ ringId, number, members, next }: Epoch): RingEpoch {
  const memberOf = ({ nodeId, zone }: Member) => (zone === "" ? { nodeId } : { nodeId, zone });
  const during = next.length === 0 ? {} : { next: next.map(memberOf) };
  return { ringId, number, members: members.map(memberOf), ...during };
}

/** @returns undefined if the message is malformed or exceeds a limit. */
export function decodeRingState(bytes: Uint8Array): RingState | undefined {
  if (bytes.length > maxMessageBytes) return undefined;
  try {
    const state = readMessage(RingStateSchema, bytes);
    const epochs = [state.acceptor?.epoch, state.acceptor?.accepted];
    return epochs.every((it) => it === undefined || isValidEpoch(it)) ? state : undefined;
  } catch {
    return undefined;
  }
}

function isValidEpoch({ number, members, next }: Epoch): boolean {
  const isValidList = (list: readonly Member[]): boolean =>
    list.length <= maxMembers && list.every(({ nodeId }) => isNodeId(nodeId));
  return number > 0 && members.length > 0 && isValidList(members) && isValidList(next);
}

/**
 * @returns undefined if there is no such file.
 * @throws {NodeError} `START_FAILED`.
 */
export function readAcceptorFile(file: string): AcceptorState | undefined {
  if (!existsSync(file)) return undefined;
  try {
    const {
      format = formatVersion,
      checksum,
      ...json
    } = toJson(StructSchema, fromJsonString(StructSchema, readFileSync(file, "utf8")));
    if (format !== formatVersion) {
      throw new UnknownFormatError(file, JSON.stringify(format), [formatVersion]);
    }
    // A damaged epoch would spread to the healthy nodes.
    if (checksum !== crc32(JSON.stringify(json))) throw new Error("its checksum is wrong");
    return acceptorStateOf(fromJson(AcceptorSchema, json));
  } catch (cause) {
    if (cause instanceof UnknownFormatError) throw new NodeError("START_FAILED", cause.message);
    const message =
      `${file} cannot be read: ${errorMessage(cause)}. If it is damaged, delete it. The node then ` +
      "gets its sessions again from the other members";
    throw new NodeError("START_FAILED", message, { cause });
  }
}

/** Replaces the file atomically, and flushes it. @throws the file system's error. */
export function writeAcceptorFile(file: string, acceptor: Acceptor): void {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  const state = toJson(AcceptorSchema, acceptor);
  const checksum = crc32(JSON.stringify(state));
  const fields = Object.assign({ format: formatVersion, checksum }, state);
  const json = JSON.stringify(fields, undefined, 2);
  writeFileSync(`${file}.new`, `${json}\n`, { mode: 0o600, flush: true });
  renameSync(`${file}.new`, file);
  const folder = openSync(dirname(file), "r");
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}
