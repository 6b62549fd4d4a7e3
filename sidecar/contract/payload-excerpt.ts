/** Renders the start of a payload in human-readable form. */
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import type { PayloadCodec } from "./contract-payload.ts";

/**
 * @param start the first bytes of a payload, or all of it.
 * @returns JSON text that may end anywhere, or undefined if the contract cannot decode the bytes.
 */
export function excerptText(start: Uint8Array, codec: PayloadCodec): string | undefined {
  // A stream leaves out the half of a character at its end.
  if (codec.encoding === "json") return new TextDecoder().decode(start, { stream: true });
  for (const message of messagesIn(start)) {
    const json = codec.decodeToJson(message);
    if (json.ok) return json.value.toString();
  }
  return undefined;
}

/** The whole fields, first with what is left of the cut one, which works for strings and bytes. */
function messagesIn(start: Uint8Array): Uint8Array[] {
  const reader = new BinaryReader(start);
  let whole = start.subarray(0, 0);
  try {
    while (reader.pos < reader.len) {
      const [number, type] = reader.tag();
      if (type !== WireType.LengthDelimited) reader.skip(type, number);
      else {
        const length = reader.uint32();
        if (reader.pos + length > reader.len) {
          const writer = new BinaryWriter().raw(whole).tag(number, type);
          return [writer.bytes(start.subarray(reader.pos)).finish(), whole];
        }
        reader.pos += length;
      }
      whole = start.subarray(0, reader.pos);
    }
  } catch {
    // The bytes end within a tag or a number.
  }
  return [whole];
}
