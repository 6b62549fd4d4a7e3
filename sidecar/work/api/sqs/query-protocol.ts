/**
 * The protocol of SDKs from before November 2023, whose requests are forms and whose responses are
 * XML. It flattens lists and maps, as in `MessageAttribute.1.Value.DataType=String`.
 * Source: Smithy 2.0, "AWS query protocol".
 */
import { Readable } from "node:stream";
import { isRecord } from "../../../../runtime/pure/unknown-value.ts";
import type { ResponseBody } from "../../../http/server/program-budget.ts";
import { type Protocol, requestLimits } from "./json-protocol.ts";
import { SqsError } from "./sqs-error.ts";

export const queryProtocol: Protocol = {
  mediaType: "text/xml",
  decode: (body) => toJsonShape(parseForm(body)),
  encode: (action, result, RequestId) =>
    xmlDocument(action, { [`${action}Result`]: result, ResponseMetadata: { RequestId } }),
  encodeError: ({ fault, queryCode, message }, RequestId) =>
    xmlDocument("Error", { Error: { Type: fault, Code: queryCode, Message: message }, RequestId }),
};

/** The fields of a form, split at the dots in their names. It has no prototype. */
interface Tree {
  [name: string]: Tree | string;
}

const plus = 0x2b;
const space = 0x20;

/** `URLSearchParams` has no limits, and needs dozens of bytes for each plus sign. */
function parseForm(body: Buffer): Tree {
  const { maxValues, maxDepth } = requestLimits;
  for (let at = 0; at < body.length; at++) if (body[at] === plus) body[at] = space;
  const pairs = body.toString().split("&", maxValues + 1);
  if (pairs.length > maxValues) throw malformed(`has more than ${maxValues} fields`);
  const root = Object.create(null) as Tree;
  for (const pair of pairs) {
    const [name = ""] = pair.split("=", 1);
    const path = percentDecode(name).split(".", maxDepth);
    const leaf = path.pop() ?? "";
    let tree = root;
    for (const step of path) {
      const child = (tree[step] ??= Object.create(null) as Tree);
      if (typeof child === "string") throw malformed("uses one name for a value and for a list");
      tree = child;
    }
    tree[leaf] = percentDecode(pair.slice(name.length + 1));
  }
  return root;
}

function percentDecode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw malformed("is not percent-encoded UTF-8");
  }
}

function malformed(problem: string): SqsError {
  return new SqsError("InvalidParameterValue", `The form ${problem}.`);
}

function toJsonShape(tree: Tree | string): unknown {
  if (typeof tree === "string") return tree;
  const fields = Object.entries(tree).map(([name, value]): [string, unknown] => {
    if (typeof value === "string") return [name, value];
    // The keys are the numbers of a list, and so come in ascending order.
    const list = Object.values(value);
    if (name.endsWith("RequestEntry")) return ["Entries", list.map(toJsonShape)];
    return [`${name}s`, name.endsWith("Attribute") ? Object.fromEntries(list.map(toEntry)) : list];
  });
  return Object.fromEntries(fields);
}

function toEntry(tree: Tree | string): [string, unknown] {
  const { Name, Value } = typeof tree === "string" ? {} : tree;
  if (typeof Name !== "string") throw malformed("has an attribute without a Name");
  return [Name, Value];
}

/** A string is markup, and a buffer is text that must be escaped. */
type Part = string | Buffer;

function xmlDocument(action: string, content: object): ResponseBody {
  const memberNames: Readonly<Record<string, string>> = {
    Attributes: "Attribute",
    Failed: "BatchResultErrorEntry",
    MessageAttributes: "MessageAttribute",
    Messages: "Message",
    QueueUrls: "QueueUrl",
    Successful: `${action}ResultEntry`,
  };
  const element = (name: string, value: unknown): Part[] => {
    if (value === undefined) return [];
    const memberName = memberNames[name];
    if (memberName !== undefined) return membersOf(value).flatMap((it) => element(memberName, it));
    const inner = isRecord(value)
      ? children(value)
      : [Buffer.from(String(value as string | boolean))];
    return [`<${name}>`, ...inner, `</${name}>`];
  };
  const children = (value: object) => Object.entries(value).flatMap((it) => element(...it));
  return bodyOf([
    `<${action}Response xmlns="http://queue.amazonaws.com/doc/2012-11-05/">`,
    ...children(content),
    `</${action}Response>`,
  ]);
}

function membersOf(listOrMap: unknown): readonly unknown[] {
  if (Array.isArray(listOrMap)) return listOrMap;
  return Object.entries(listOrMap as Record<string, unknown>).map(([Name, Value]) => ({
    Name,
    Value,
  }));
}

/** By byte. A parser would turn a carriage return into a line feed, and so break the digest. */
const entities = Array.from({ length: 256 }, (_, byte) =>
  "<>&\r".includes(String.fromCharCode(byte)) ? Buffer.from(`&#${byte};`) : undefined,
);

/** An entity has at most so many bytes. */
const maxEntityBytes = 5;

/** Text is escaped in slices of this size. */
const sliceBytes = 64 * 1024;

/** Escaped text can be five times as large, so a large document is escaped while it is read. */
function bodyOf(parts: readonly Part[]): ResponseBody {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  if (length <= sliceBytes) return Buffer.concat([...chunksOf(parts)]);
  return Object.assign(Readable.from(chunksOf(parts), { objectMode: false }), { length });
}

function* chunksOf(parts: readonly Part[]): Generator<Buffer> {
  for (const part of parts) {
    if (typeof part === "string") {
      yield Buffer.from(part);
      continue;
    }
    for (let at = 0; at < part.length; at += sliceBytes) {
      yield escapeText(part.subarray(at, at + sliceBytes));
    }
  }
}

/** `replaceAll` would block the sidecar for seconds if a large body had only such characters. */
function escapeText(text: Buffer): Buffer {
  const escaped = Buffer.allocUnsafe(maxEntityBytes * text.length);
  let to = 0;
  for (let from = 0; from < text.length; from++) {
    const byte = text[from] ?? 0;
    const entity = entities[byte];
    if (entity === undefined) escaped[to++] = byte;
    else for (let at = 0; at < entity.length; at++) escaped[to++] = entity[at] ?? 0;
  }
  return escaped.subarray(0, to);
}
