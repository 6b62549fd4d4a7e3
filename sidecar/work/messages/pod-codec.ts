/** Encodes, decodes and validates the messages between the pods of a replicated queue. */
import { toBinary } from "@bufbuild/protobuf";
import {
  type PodMessage,
  PodMessageSchema,
} from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import { tryDecode } from "./try-decode.ts";

/** @returns bytes that the caller owns. */
export function encodePodMessage(message: PodMessage): Uint8Array {
  return toBinary(PodMessageSchema, message);
}

/**
 * The result refers to none of `bytes`.
 * @returns undefined if the message is malformed or has values out of range.
 */
export function decodePodMessage(bytes: Uint8Array): PodMessage | undefined {
  return tryDecode(PodMessageSchema, new Uint8Array(bytes));
}
