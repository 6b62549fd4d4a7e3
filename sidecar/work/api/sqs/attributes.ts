/** The attributes of a message. Source: Amazon SQS Developer Guide, "Message metadata". */
import { createHash } from "node:crypto";
import type { Fields } from "./fields.ts";
import { quoted, SqsError } from "./sqs-error.ts";

/** `BinaryValue` is in base64. */
type Attribute = { readonly DataType: string } & (
  | { readonly StringValue: string }
  | { readonly BinaryValue: string }
);

export type Attributes = Readonly<Record<string, Attribute>>;

const maxAttributes = 100;

/** @returns undefined if there are none. @throws {SqsError} if one is malformed. */
export function readAttributes(given: Fields): Attributes | undefined {
  const { names } = given;
  if (names.length > maxAttributes) {
    const message = `The message has ${names.length} attributes. Send at most ${maxAttributes}.`;
    throw new SqsError("InvalidParameterValue", message);
  }
  return mapOf(names.map((name) => [name, readAttribute(name, given.object(name))]));
}

function readAttribute(name: string, fields: Fields): Attribute {
  const DataType = fields.string("DataType");
  const isBinary = DataType.startsWith("Binary");
  const value = fields.string(isBinary ? "BinaryValue" : "StringValue");
  for (const text of [name, DataType, value]) checkText(`The attribute ${quoted(name)}`, text);
  if (!isBinary) return { DataType, StringValue: value };
  // A receiver's SDK would fail on all messages of a response if one had invalid base64.
  return { DataType, BinaryValue: Buffer.from(value, "base64").toString("base64") };
}

/** Refuses what XML cannot carry, as SQS does. A receiver may speak the query protocol. */
export function checkText(subject: string, text = ""): void {
  const at = text.search(/[^\t\n\r -\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u);
  if (at < 0) return;
  const message = `${subject} has a control character or invalid Unicode at ${at}. Send it in base64.`;
  throw new SqsError("InvalidMessageContents", message);
}

/** Computes `MD5OfMessageAttributes`, which SDKs check. */
export function digestOf(attributes: Attributes | undefined): string | undefined {
  if (attributes === undefined) return undefined;
  const digest = createHash("md5");
  const addWithLength = (bytes: Buffer): void => {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(bytes.length);
    digest.update(length).update(bytes);
  };
  for (const [name, it] of Object.entries(attributes).sort(([a], [b]) => (a < b ? -1 : 1))) {
    const isString = "StringValue" in it;
    addWithLength(Buffer.from(name));
    addWithLength(Buffer.from(it.DataType));
    digest.update(Uint8Array.of(isString ? 1 : 2));
    addWithLength(isString ? Buffer.from(it.StringValue) : Buffer.from(it.BinaryValue, "base64"));
  }
  return digest.digest("hex");
}

/**
 * Selects the attributes that a client has asked for.
 * @param patterns each is a name, `All`, or a prefix as in `trace.*`.
 */
export function select<T>(
  all: Readonly<Record<string, T | undefined>> | undefined,
  patterns: readonly string[],
): Record<string, T> | undefined {
  const prefixes = patterns.filter((it) => it.endsWith("*")).map((it) => it.replace(/\.?\*$/, ""));
  const isWanted = (name: string): boolean =>
    patterns.includes("All") ||
    patterns.includes(name) ||
    prefixes.some((it) => name.startsWith(it));
  return mapOf(
    Object.entries(all ?? {}).flatMap(([name, value]) =>
      value !== undefined && isWanted(name) ? [[name, value] as const] : [],
    ),
  );
}

/** Some SDKs expect a digest beside every map, so an empty one is left out. */
function mapOf<T>(entries: readonly (readonly [string, T])[]): Record<string, T> | undefined {
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}
