import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { readMessage } from "../../../runtime/pure/read-message.ts";

/**
 * Decodes what another pod or an earlier process wrote. Payloads are views of `bytes`.
 * @returns undefined if the bytes are malformed.
 */
export function tryDecode<Schema extends DescMessage>(
  schema: Schema,
  bytes: Uint8Array,
): MessageShape<Schema> | undefined {
  try {
    return readMessage(schema, bytes);
  } catch {
    return undefined;
  }
}
