/** Tests one record against a query, and extracts its values. */
import { propertyOf } from "../../../../runtime/pure/unknown-value.ts";
import { numberOf } from "./arguments.ts";
import { type Filter, type Nearest, type Term, vectorOf } from "./query.ts";
import type { Column, Request } from "./request.ts";
import type { Field, Path } from "./schema.ts";

/** The value of a record that an index covers. */
export interface Document {
  /** The text of a hash field, or the JSON values at a path. */
  valuesAt(path: Path): readonly unknown[];
  /** The bytes of a hash field. Always undefined for JSON. */
  bytesAt(path: Path): Uint8Array | undefined;
  /** The tag that the primary reads from a path in `redis.tags`. */
  tagAt(tagPath: string): string | undefined;
}

/** A value by which matches are sorted or grouped. Null: the record has none. */
export type Cell = string | number | null;

/** The values at a JSONPath. */
export function valuesIn(json: unknown, { steps }: Path): readonly unknown[] {
  let values = [json];
  for (const step of steps) {
    const next: unknown[] = [];
    for (const value of values) {
      if (typeof value !== "object" || value === null) continue;
      if (step === null) for (const child of Object.values(value)) next.push(child);
      else if (Array.isArray(value) === (typeof step === "number") && Object.hasOwn(value, step)) {
        next.push(propertyOf(value, step));
      }
    }
    values = next;
  }
  return values;
}

/**
 * As in RediSearch, a record with a value of the wrong type in any field is not in the index.
 * @returns the cells of `request.columns`, or undefined if the record does not match.
 */
export function match(request: Request, document: Document): Cell[] | undefined {
  const { schema, filter, nearest, columns } = request;
  const values = new FieldValues(document, schema.on === "HASH");
  if (!values.satisfy(filter) || !schema.fields.every((it) => values.fit(it))) return undefined;
  const vector = nearest && values.vector(nearest.field);
  if (nearest !== undefined && vector === undefined) return undefined;
  return columns.map((column: Column) => {
    if (column === "distance") return nearest && vector ? distance(nearest, vector) : null;
    const cell = cellOf(document, column) ?? null;
    return column.isNormalized && typeof cell === "string" ? cell.toLowerCase() : cell;
  });
}

/** The value of a field or path in a reply. A hash field stays bytes, unless it is parsed. */
export function returnedOf(document: Document, from: Field | Path): Cell | Uint8Array | undefined {
  const isParsed = "type" in from && (from.type === "NUMERIC" || "tagPath" in from);
  const bytes = isParsed ? undefined : document.bytesAt("path" in from ? from.path : from);
  return bytes ?? cellOf(document, from);
}

/** The first value of a field or path. Undefined if there is none. */
function cellOf(document: Document, from: Field | Path): Cell | undefined {
  const tagPath = "tagPath" in from ? from.tagPath : undefined;
  const [value] =
    tagPath !== undefined
      ? [document.tagAt(tagPath)]
      : document.valuesAt("path" in from ? from.path : from);
  if (typeof value === "string") {
    return "type" in from && from.type === "NUMERIC" ? numberOf(value) : value;
  }
  if (value === undefined || value === null || typeof value === "number") return value;
  return typeof value === "boolean" ? Number(value) : jsonOf(value);
}

/** `JSON.parse` accepts a depth that `JSON.stringify` does not. */
function jsonOf(value: unknown): string | null {
  try {
    return JSON.stringify(value);
  } catch {
    return null;
  }
}

/** Surrounds each word or tag of a field, so that every kind of term is one substring search. */
const edge = "\0";
const wordSeparators = /\\(.)|[\0-\x2f:-@[\]^`{-\x7f]+/gs;

function withoutEdges(text: string): string {
  return text.replaceAll(edge, "\ufffd");
}

class FieldValues {
  readonly #document: Document;
  readonly #isHash: boolean;
  readonly #texts = new Map<Field, string>();
  readonly #items = new Map<Field, readonly unknown[]>();

  constructor(document: Document, isHash: boolean) {
    this.#document = document;
    this.#isHash = isHash;
  }

  satisfy(filter: Filter): boolean {
    switch (filter.type) {
      case "and":
        return filter.parts.every((part) => this.satisfy(part));
      case "or":
        return filter.parts.some((part) => this.satisfy(part));
      case "not":
        return !this.satisfy(filter.part);
      case "term":
        return this.#has(filter);
      case "range": {
        const { field, min, max } = filter;
        return this.#itemsOf(field).some(
          (it) =>
            typeof it === "number" &&
            (min.isExclusive ? it > min.value : it >= min.value) &&
            (max.isExclusive ? it < max.value : it <= max.value),
        );
      }
    }
  }

  /** Whether the values of a field have its type. */
  fit(field: Field): boolean {
    if (field.type === "TAG" && field.tagPath !== undefined) return true;
    if (this.#isHash && (field.type === "TAG" || field.type === "TEXT")) return true;
    const items = this.#itemsOf(field);
    if (field.type === "VECTOR") return items.length === 0 || this.vector(field) !== undefined;
    if (field.type === "NUMERIC")
      return items.every((it) => typeof it === "number" && !Number.isNaN(it));
    return items.every(
      (it) => typeof it === "string" || (field.type === "TAG" && typeof it === "boolean"),
    );
  }

  vector(field: Nearest["field"]): Float32Array | undefined {
    const bytes = this.#document.bytesAt(field.path);
    if (bytes !== undefined) return vectorOf(bytes, field.dimensions);
    const items = this.#itemsOf(field);
    const isVector =
      items.length === field.dimensions && items.every((it) => typeof it === "number");
    return isVector ? Float32Array.from(items) : undefined;
  }

  #has({ field, text, hasOpenStart, hasOpenEnd }: Term): boolean {
    const all = this.#texts.get(field) ?? this.#join(field);
    this.#texts.set(field, all);
    return all.includes((hasOpenStart ? "" : edge) + withoutEdges(text) + (hasOpenEnd ? "" : edge));
  }

  #join(field: Field): string {
    const tagPath = field.type === "TAG" ? field.tagPath : undefined;
    const items = tagPath === undefined ? this.#itemsOf(field) : [this.#document.tagAt(tagPath)];
    let all = edge;
    for (const item of items) {
      if (typeof item !== "string" && typeof item !== "boolean") continue;
      const text = withoutEdges(String(item));
      if (field.type !== "TAG") {
        all += text.replace(wordSeparators, (_all, escaped?: string) => escaped ?? edge) + edge;
      } else if (field.separator === "") all += text + edge;
      else for (const tag of text.split(field.separator)) all += tag.trim() + edge;
    }
    return field.type === "TAG" && field.isCaseSensitive ? all : all.toLowerCase();
  }

  /** The values of a field, with arrays flattened and without nulls. */
  #itemsOf(field: Field): readonly unknown[] {
    let items = this.#items.get(field);
    if (items !== undefined) return items;
    items = this.#document.valuesAt(field.path);
    if (!this.#isHash) {
      if (items.some((it) => typeof it === "object"))
        items = items.flat().filter((it) => it !== null);
    } else if (field.type === "NUMERIC") items = items.map((it) => numberOf(String(it)));
    this.#items.set(field, items);
    return items;
  }
}

/** As in RediSearch, L2 is the squared distance, and the others are 1 minus the similarity. */
function distance({ field: { metric }, vector: wanted }: Nearest, vector: Float32Array): number {
  let squares = 0;
  let product = 0;
  let wantedNorm = 0;
  let norm = 0;
  for (let at = 0; at < vector.length; at += 1) {
    const one = wanted[at] ?? 0;
    const other = vector[at] ?? 0;
    squares += (one - other) ** 2;
    product += one * other;
    wantedNorm += one * one;
    norm += other * other;
  }
  const similarity = metric === "IP" ? product : product / Math.sqrt(wantedNorm * norm);
  const result = Math.fround(metric === "L2" ? squares : 1 - similarity);
  return Number.isNaN(result) ? Infinity : result;
}
