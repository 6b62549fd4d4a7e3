/**
 * Parses a query in RediSearch's dialect 2.
 *
 *     query  = union [ "=>[KNN" k "@" field "$" name [ "AS" name ] "]" ]
 *     union  = all { "|" all }
 *     all    = unary { unary }
 *     unary  = "-" unary | "(" union ")" | "*" | word
 *            | "@" field ":" ( "{" tag { "|" tag } "}" | "[" bound [ bound ] "]" )
 *            | "@" field { "|" field } ":" unary
 */
import { type Argument, integerOf, numberOf, refuse, searchLimits } from "./arguments.ts";
import { type Field, fieldNamed, type Schema } from "./schema.ts";

/** A word or a tag. With an open start or end, any characters may stand there. */
export interface Term {
  readonly type: "term";
  readonly field: Field;
  /** In lower case, unless the field is case-sensitive. */
  readonly text: string;
  readonly hasOpenStart: boolean;
  readonly hasOpenEnd: boolean;
}

interface Bound {
  readonly value: number;
  readonly isExclusive: boolean;
}

/** A condition on a record. An `and` without parts is always true. */
export type Filter =
  | Term
  | { readonly type: "range"; readonly field: Field; readonly min: Bound; readonly max: Bound }
  | { readonly type: "not"; readonly part: Filter }
  | { readonly type: "and" | "or"; readonly parts: readonly Filter[] };

/** Keeps the `count` matches whose vectors are nearest to this one. */
export interface Nearest {
  readonly count: number;
  readonly field: Extract<Field, { type: "VECTOR" }>;
  readonly vector: Float32Array;
  /** The name of the distance in results. */
  readonly name: string;
}

/** A parsed query. */
export interface Query {
  readonly filter: Filter;
  readonly nearest: Nearest | undefined;
}

const name = String.raw`(?:\\.|[\w\u0080-\uffff])+`;
const tokens = {
  space: /\s*/y,
  field: new RegExp(name, "ys"),
  word: new RegExp(String.raw`\*?\$?${name}\*?`, "ys"),
  tag: /(?:\\.|[^\\|{}])+/sy,
  quoted: /"(?:\\.|[^\\"])*"/sy,
  bound: /\(?[-+]?\$?[-+.\w]+/y,
  parameter: /\$\w+/y,
  count: /\$?\w+/y,
  knn: /KNN\b/iy,
  alias: /AS\b/iy,
  tuning: /(?:EF_RUNTIME|HYBRID_POLICY|BATCH_SIZE)\s+\$?\w+/iy,
  endOfAll: /(?=[|)]|=>|$)/y,
} as const;

const unsupported: readonly (readonly [start: RegExp, what: string])[] = [
  [/^["']/, "Phrases are not supported. Write the words without quotes"],
  [/^%/, "Fuzzy words are not supported. Write prefix* or *infix*"],
  [/^~/, "Optional words are not supported, because there is no ranking"],
  [/^(=>\s*)?\{\s*\$\w+\s*:/, "Query attributes are not supported"],
];

/** Call it within `parsing`. */
export function parseQuery(
  text: string,
  schema: Schema,
  parameters: ReadonlyMap<string, Argument>,
): Query {
  return new Parser(text, schema, parameters).query();
}

class Parser {
  readonly #text: string;
  readonly #schema: Schema;
  readonly #parameters: ReadonlyMap<string, Argument>;
  #at = 0;
  #termCount = 0;

  constructor(text: string, schema: Schema, parameters: ReadonlyMap<string, Argument>) {
    this.#text = text;
    this.#schema = schema;
    this.#parameters = parameters;
  }

  query(): Query {
    const texts = this.#schema.fields.filter(({ type }) => type === "TEXT");
    const filter = this.#union(texts, 0);
    const nearest = this.#take("=>") ? this.#nearest() : undefined;
    this.#skipSpace();
    if (this.#at < this.#text.length) this.#fail("the end");
    return { filter, nearest };
  }

  /** @param texts The fields in which words are looked for. */
  #union(texts: readonly Field[], depth: number): Filter {
    const alternatives: Filter[] = [];
    do {
      const parts: Filter[] = [];
      do parts.push(this.#unary(texts, depth));
      while (this.#match(tokens.endOfAll) === undefined);
      alternatives.push(joined("and", parts));
    } while (this.#take("|"));
    return joined("or", alternatives);
  }

  #unary(texts: readonly Field[], depth: number): Filter {
    if (depth > searchLimits.depth) {
      refuse(`The query is nested more than ${searchLimits.depth} deep. Simplify it.`);
    }
    if (this.#take("-")) return { type: "not", part: this.#unary(texts, depth + 1) };
    if (this.#take("@")) return this.#condition(depth);
    if (this.#take("(")) {
      const filter = this.#union(texts, depth + 1);
      this.#expect(")");
      return filter;
    }
    const word = this.#match(tokens.word);
    if (word === undefined) {
      if (!this.#take("*")) this.#fail("a word, @field, *, - or (");
      return this.#counted({ type: "and", parts: [] });
    }
    if (texts.length === 0) refuse("The index has no TEXT field. Write a tag as @field:{tag}.");
    const terms = texts.map((field) => this.#term(field, word));
    return joined("or", terms);
  }

  #condition(depth: number): Filter {
    const field = this.#field();
    const fields = [field];
    while (fields.length <= searchLimits.fields && this.#take("|")) fields.push(this.#field());
    this.#expect(":");
    if (fields.every(({ type }) => type === "TEXT")) return this.#unary(fields, depth + 1);
    if (fields.length > 1) refuse("Only TEXT fields can be joined, as in @title|body:word.");
    if (field.type === "VECTOR") refuse("VECTOR_RANGE is not supported. Write *=>[KNN 10 @v $q].");
    return field.type === "TAG" ? this.#tags(field) : this.#range(field);
  }

  #field(): Field {
    const text = this.#match(tokens.field) ?? this.#fail("a field's name");
    return fieldNamed(this.#schema, unescaped(text));
  }

  #tags(field: Field): Filter {
    this.#expect("{");
    const parts: Filter[] = [];
    do {
      const quoted = this.#match(tokens.quoted);
      const tag = quoted?.slice(1, -1) ?? this.#match(tokens.tag) ?? this.#fail("a tag");
      // Within quotes, a star and a dollar sign mean themselves.
      const escaped = tag.replaceAll(/\\.|[*$]/gs, (it) => (it.length > 1 ? it : `\\${it}`));
      const words = quoted === undefined ? tag.match(/(?:\\.|\S)+/gs) : [escaped];
      parts.push(this.#term(field, words?.join(" ") ?? ""));
    } while (this.#take("|"));
    this.#expect("}");
    return joined("or", parts);
  }

  #term(field: Field, token: string): Filter {
    const characters: string[] = token.match(/\\.|./gs) ?? [];
    const hasOpenStart = characters[0] === "*";
    const hasOpenEnd = characters.at(-1) === "*";
    const core = characters.slice(Number(hasOpenStart), hasOpenEnd ? -1 : undefined).join("");
    const text = /^\$\w+$/.test(core) ? this.#parameter(core).text : unescaped(core);
    if (text === "" || text.length > searchLimits.termLength) {
      refuse(`A word or a tag must have 1 to ${searchLimits.termLength} characters.`);
    }
    const folded = field.type === "TAG" && field.isCaseSensitive ? text : text.toLowerCase();
    return this.#counted({ type: "term", field, text: folded, hasOpenStart, hasOpenEnd });
  }

  #range(field: Field): Filter {
    this.#expect("[");
    const min = this.#bound();
    if (this.#take("]")) return this.#counted({ type: "range", field, min, max: min });
    this.#take(",");
    const max = this.#bound();
    this.#expect("]");
    return this.#counted({ type: "range", field, min, max });
  }

  #bound(): Bound {
    const token = this.#match(tokens.bound) ?? this.#fail("a number");
    const [, sign, parameter] = /([-+]?)(\$\w+)$/.exec(token) ?? [];
    const text = parameter === undefined ? token : this.#parameter(parameter).text;
    const value = numberOf(text.replace(/^\(/, "")) * (sign === "-" ? -1 : 1);
    if (Number.isNaN(value)) this.#fail("a number");
    return { value, isExclusive: token.startsWith("(") || text.startsWith("(") };
  }

  #nearest(): Nearest {
    this.#expect("[");
    if (this.#match(tokens.knn) === undefined) this.#fail("KNN");
    const token = this.#match(tokens.count) ?? "";
    const countText = token.startsWith("$") ? this.#parameter(token).text : token;
    const count = integerOf(countText, "the count of KNN", searchLimits.results);
    this.#expect("@");
    const field = this.#field();
    if (field.type !== "VECTOR") refuse(`KNN needs a VECTOR field, and ${field.name} is none.`);
    const { bytes } = this.#parameter(this.#match(tokens.parameter) ?? this.#fail("$parameter"));
    const vector =
      vectorOf(bytes, field.dimensions) ??
      refuse(`The vector must have ${4 * field.dimensions} bytes: FLOAT32, little-endian.`);
    let alias = `__${field.name}_score`;
    while (!this.#take("]")) {
      if (this.#match(tokens.tuning) !== undefined) continue;
      alias =
        (this.#match(tokens.alias) && this.#match(tokens.field)) ?? this.#fail("AS name or ]");
    }
    return { count, field, vector, name: alias };
  }

  #parameter(token: string): Argument {
    const found = this.#parameters.get(token.slice(1));
    return found ?? refuse(`No such parameter before offset ${this.#at}. Add it to PARAMS.`);
  }

  #counted(filter: Filter): Filter {
    this.#termCount += 1;
    if (this.#termCount <= searchLimits.terms) return filter;
    return refuse(`The query has more than ${searchLimits.terms} terms. Split it.`);
  }

  #match(token: RegExp): string | undefined {
    this.#skipSpace();
    token.lastIndex = this.#at;
    const found = token.exec(this.#text)?.[0];
    this.#at += found?.length ?? 0;
    return found;
  }

  #take(symbol: string): boolean {
    this.#skipSpace();
    if (!this.#text.startsWith(symbol, this.#at)) return false;
    this.#at += symbol.length;
    return true;
  }

  #expect(symbol: string): void {
    if (!this.#take(symbol)) this.#fail(symbol);
  }

  #skipSpace(): void {
    tokens.space.lastIndex = this.#at;
    this.#at += tokens.space.exec(this.#text)?.[0].length ?? 0;
  }

  #fail(expected: string): never {
    const rest = this.#text.slice(this.#at);
    const [, problem = `Expected ${expected}`] = unsupported.find(([it]) => it.test(rest)) ?? [];
    return refuse(`Syntax error at offset ${this.#at}. ${problem}.`);
  }
}

function joined(type: "and" | "or", parts: readonly Filter[]): Filter {
  return (parts.length === 1 ? parts[0] : undefined) ?? { type, parts };
}

function unescaped(text: string): string {
  return text.replaceAll(/\\(.)/gs, "$1");
}

/** @returns undefined if the size is wrong. */
export function vectorOf(bytes: Uint8Array, dimensions: number): Float32Array | undefined {
  if (bytes.length !== 4 * dimensions) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return new Float32Array(dimensions).map((_zero, at) => view.getFloat32(4 * at, true));
}

/** A value of a path in `redis.tags` that every match has, if there is one. */
export function requiredTag(filter: Filter): string | undefined {
  if (filter.type === "and") return filter.parts.map(requiredTag).find((tag) => tag !== undefined);
  if (filter.type !== "term" || filter.hasOpenStart || filter.hasOpenEnd) return undefined;
  return filter.field.type === "TAG" && filter.field.tagPath !== undefined
    ? filter.text
    : undefined;
}
