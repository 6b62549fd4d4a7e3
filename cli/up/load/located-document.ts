/** YAML documents with source positions, so that errors can name a line and a column. */
import { type Document, isMap, isNode, isScalar, LineCounter, parseAllDocuments } from "yaml";
import {
  type FieldPath,
  type FieldRefusal,
  formatFieldPath,
  formatRefusal,
} from "../../../resources/index.ts";
import type { Problem } from "../local-error.ts";
import { errorMessage } from "../../../runtime/error-message.ts";

/** Both count from 1. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

/** One document of a YAML file. */
export interface LocatedDocument {
  /** The file's path as it appears in messages. */
  readonly file: string;
  /** Null for an empty document. */
  readonly value: unknown;
  /**
   * The position of a field, or of its nearest ancestor that exists.
   * @param at Whether to point at the value (the default) or at its key.
   */
  readonly positionOf: (path: FieldPath, at?: "value" | "key") => Position;
}

/** The documents of a file, or its first syntax error. */
export type ParsedFile =
  | { readonly ok: true; readonly documents: readonly LocatedDocument[] }
  | { readonly ok: false; readonly problem: Problem };

/** Limits alias expansion: a few lines of YAML can expand to billions of nodes. */
const maxAliasCount = 100;

const maxDocuments = 1_000;

export function parseLocatedDocuments(file: string, text: string): ParsedFile {
  const lines = new LineCounter();
  const parsed = parseAllDocuments(text, { lineCounter: lines, prettyErrors: false });
  const documents: readonly Document.Parsed[] = Array.isArray(parsed) ? parsed : [];
  if (documents.length > maxDocuments) {
    const count = `has ${documents.length} documents, but at most ${maxDocuments} are allowed`;
    return { ok: false, problem: { file, text: count, remedy: "Split the file." } };
  }
  const located: LocatedDocument[] = [];
  for (const document of documents) {
    const syntaxError = document.errors[0];
    if (syntaxError !== undefined) {
      const position = positionAt(lines, syntaxError.pos[0]);
      const text = `is not valid YAML: ${syntaxError.message}`;
      return { ok: false, problem: { file, ...position, text, remedy: "Correct the line." } };
    }
    let value: unknown;
    try {
      value = document.toJS({ maxAliasCount });
    } catch (error) {
      const position = positionAt(lines, document.range[0]);
      const text = `cannot be read: ${errorMessage(error)}`;
      return { ok: false, problem: { file, ...position, text, remedy: "Use fewer aliases." } };
    }
    located.push({
      file,
      value,
      positionOf: (path, at) => positionOf({ document, lines }, path, at),
    });
  }
  return { ok: true, documents: located };
}

/** Adds the source position to a schema's refusal. */
export function problemOf(document: LocatedDocument, refusal: FieldRefusal): Problem {
  const at = refusal.at === "parent" ? refusal.path.slice(0, -1) : refusal.path;
  const position = document.positionOf(at, refusal.at === "value" ? "value" : "key");
  const text = formatRefusal(refusal);
  return { file: document.file, ...position, text, remedy: refusal.remedy };
}

/** A problem at a field, for checks that the schema cannot make. */
export function fieldProblem(
  document: LocatedDocument,
  path: FieldPath,
  { problem, remedy }: { readonly problem: string; readonly remedy: string },
): Problem {
  const text = `${formatFieldPath(path)} ${problem}`;
  return { file: document.file, ...document.positionOf(path), text, remedy };
}

interface Source {
  readonly document: Document.Parsed;
  readonly lines: LineCounter;
}

function positionOf(source: Source, path: FieldPath, at: "value" | "key" = "value"): Position {
  for (let length = path.length; length > 0; length--) {
    const part = path.slice(0, length);
    const offset = at === "key" ? keyOffset(source, part) : valueOffset(source, part);
    if (offset !== undefined) return positionAt(source.lines, offset);
  }
  const { contents, range } = source.document;
  return positionAt(source.lines, isNode(contents) ? (contents.range?.[0] ?? range[0]) : range[0]);
}

function valueOffset({ document }: Source, path: FieldPath): number | undefined {
  const node = document.getIn(path, true);
  return isNode(node) ? node.range?.[0] : undefined;
}

/** A list member has no key, so the position of its value is used. */
function keyOffset(source: Source, path: FieldPath): number | undefined {
  const parent = path.length === 1 ? source.document.contents : valueNode(source, path);
  const name = path.at(-1);
  if (!isMap(parent)) return valueOffset(source, path);
  const pair = parent.items.find(({ key }) => isScalar(key) && key.value === name);
  return isNode(pair?.key) ? pair.key.range?.[0] : undefined;
}

function valueNode({ document }: Source, path: FieldPath): unknown {
  return document.getIn(path.slice(0, -1), true);
}

function positionAt(lines: LineCounter, offset: number): Position {
  const { line, col } = lines.linePos(offset);
  return { line, column: col };
}
