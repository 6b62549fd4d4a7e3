import { type DescMessage, fromJsonString, type MessageShape } from "@bufbuild/protobuf";
import { type Plain, plainOf } from "../../sidecar/reports/plain-message.ts";

/** Reads the JSON mapping of a message. @returns undefined if the value is something else. */
export function readJson<Desc extends DescMessage>(
  schema: Desc,
  json: unknown,
): Plain<MessageShape<Desc>> | undefined {
  try {
    const text = JSON.stringify(json, wellFormed);
    return plainOf(schema, fromJsonString(schema, text, { ignoreUnknownFields: true }));
  } catch {
    return undefined;
  }
}

/** A queue may cut a text within a character. Protobuf would refuse the whole response for that. */
function wellFormed(_name: string, value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  return typeof value === "string" ? value.toWellFormed() : value;
}
