/** Reads what another pod, or an earlier start, wrote of items. */
import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { readMessage } from "../../../runtime/pure/read-message.ts";

/** @returns undefined if the bytes cannot be decoded. Payloads are views of `bytes`. */
export function messageOfBytes<Schema extends DescMessage>(
  schema: Schema,
  bytes: Uint8Array,
): MessageShape<Schema> | undefined {
  try {
    return readMessage(schema, bytes);
  } catch {
    return undefined;
  }
}
