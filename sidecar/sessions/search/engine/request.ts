/** The arguments of FT.SEARCH and FT.AGGREGATE after the name of the index. */
import { type Argument, Arguments, refuse, searchLimits } from "./arguments.ts";
import { parseQuery, type Query } from "./query.ts";
import { type Field, fieldNamed, parsePath, type Path, type Schema } from "./schema.ts";

/** A field, or the distance of KNN. */
export type Column = Field | "distance";

/** One criterion of an order. `at` is a position in a row's cells. */
export interface SortKey {
  readonly at: number;
  readonly isDescending: boolean;
}

/** A value of a session in the reply. */
export interface Returned {
  readonly name: string;
  readonly from: Column | Path;
}

/** A function of a group's rows. `at` is the position of its argument in their cells. */
export interface Reducer {
  readonly type: "COUNT" | "SUM" | "MIN" | "MAX" | "AVG";
  readonly at: number;
}

interface RequestBase extends Query {
  readonly schema: Schema;
  /** The values that owners send for each match. With KNN, the first is the distance. */
  readonly columns: readonly Column[];
  readonly order: readonly SortKey[];
  readonly offset: number;
  readonly limit: number;
  readonly timeoutMs: number;
}

/** FT.SEARCH. */
export interface SearchRequest extends RequestBase {
  readonly type: "search";
  readonly returned: readonly Returned[];
  /** Whether all of a session follows `returned`. */
  readonly returnsAll: boolean;
}

/** FT.AGGREGATE. A group's cells are its values of `groupBy`, and then those of `reducers`. */
export interface AggregateRequest extends RequestBase {
  readonly type: "aggregate";
  /** Positions in `columns`. */
  readonly groupBy: readonly number[];
  readonly reducers: readonly Reducer[];
  /** The names of a group's cells, to which `order` refers. */
  readonly names: readonly string[];
}

/** A parsed command. */
export type Request = SearchRequest | AggregateRequest;

const { fields: maxFields, results: maxResults } = searchLimits;
/** As in RediSearch. */
const defaultLimit = 10;

/** The query, and the options that both commands have. */
class Common {
  static readonly options = [
    "LIMIT",
    "PARAMS",
    "TIMEOUT",
    "DIALECT",
    "SCORER",
    "VERBATIM",
  ] as const;
  readonly args: Arguments;
  readonly #text: string;
  readonly #parameters = new Map<string, Argument>();
  #offset = 0;
  #timeoutMs: number = searchLimits.timeoutMs;
  limit: number | undefined;

  constructor(all: readonly Argument[]) {
    this.args = new Arguments(all, searchLimits.requestBytes);
    this.#text = this.args.next("the query").text;
  }

  read(option: (typeof Common.options)[number]): void {
    const { args } = this;
    if (option === "LIMIT") {
      this.#offset = args.integer("the offset of LIMIT", searchLimits.matches);
      this.limit = args.integer("the count of LIMIT", maxResults);
    } else if (option === "PARAMS") {
      const pairs = new Arguments(args.counted("PARAMS", 4 * searchLimits.terms));
      while (!pairs.isAtEnd) this.#parameters.set(pairs.next("a name").text, pairs.next("a value"));
    } else if (option === "TIMEOUT") {
      const wantedMs = args.integer("TIMEOUT", 2 ** 32) || Infinity;
      this.#timeoutMs = Math.min(wantedMs, searchLimits.timeoutMs);
    } else if (option === "SCORER") args.next("the scorer");
    else if (option === "DIALECT" && !args.take("2")) refuse("Only DIALECT 2 is supported.");
  }

  /** `positionOf` adds a column, unless it is there. */
  finish(schema: Schema) {
    const query = parseQuery(this.#text, schema, this.#parameters);
    const columns: Column[] = query.nearest === undefined ? [] : ["distance"];
    const positionOf = (name: string): number => {
      const column = name === query.nearest?.name ? "distance" : fieldNamed(schema, name);
      return columns.includes(column) ? columns.indexOf(column) : columns.push(column) - 1;
    };
    const base = { ...query, schema, columns, offset: this.#offset, timeoutMs: this.#timeoutMs };
    return { base, positionOf };
  }
}

/** Call it within `parsing`. */
export function parseSearch(all: readonly Argument[], schema: Schema): SearchRequest {
  const common = new Common(all);
  const { args } = common;
  let listed: readonly Argument[] | undefined;
  let sortBy: { readonly name: string; readonly isDescending: boolean } | undefined;
  let hasContent = true;
  while (!args.isAtEnd) {
    if (args.take("NOSTOPWORDS", "WITHCOUNT")) continue;
    const option = args.expect("NOCONTENT", "RETURN", "SORTBY", ...Common.options);
    if (option === "NOCONTENT") hasContent = false;
    else if (option === "RETURN") listed = args.counted("RETURN", 3 * maxFields);
    else if (option === "SORTBY") {
      const name = propertyOf(args.next("the field of SORTBY"));
      sortBy = { name, isDescending: args.take("ASC", "DESC") === "DESC" };
    } else common.read(option);
  }
  const { base, positionOf } = common.finish(schema);
  const { nearest } = base;
  sortBy ??= nearest && { name: nearest.name, isDescending: false };
  const order = sortBy ? [{ at: positionOf(sortBy.name), isDescending: sortBy.isDescending }] : [];
  const returned =
    listed === undefined
      ? base.columns.map((from) => ({
          from,
          name: from === "distance" ? (nearest?.name ?? "") : from.name,
        }))
      : parseReturned(new Arguments(listed), base);
  return {
    ...base,
    type: "search",
    order,
    limit: common.limit ?? defaultLimit,
    returned: hasContent ? returned : [],
    returnsAll: hasContent && listed === undefined,
  };
}

function parseReturned(
  args: Arguments,
  { schema, nearest }: Pick<RequestBase, "schema" | "nearest">,
): Returned[] {
  const returned: Returned[] = [];
  while (!args.isAtEnd) {
    const text = propertyOf(args.next("a field"));
    const field =
      text === nearest?.name ? "distance" : schema.fields.find((it) => it.name === text);
    const name = args.take("AS") ? args.next("the name after AS").text : text;
    const isPath = schema.on === "HASH" || text.startsWith("$");
    returned.push({
      name,
      from: field ?? (isPath ? parsePath(text, schema.on) : fieldNamed(schema, text)),
    });
  }
  return returned;
}

/** Call it within `parsing`. */
export function parseAggregate(all: readonly Argument[], schema: Schema): AggregateRequest {
  const common = new Common(all);
  const { args } = common;
  let grouping: ReturnType<typeof parseGrouping> | undefined;
  let order: readonly SortKey[] = [];
  let max = Infinity;
  while (!args.isAtEnd) {
    // Each step comes once and in this order, because the steps of RediSearch are a pipeline.
    const steps = grouping === undefined ? (["LOAD", "GROUPBY"] as const) : (["SORTBY"] as const);
    const option = args.expect(...steps, ...Common.options);
    const isMisplaced =
      ["GROUPBY", "SORTBY", "LIMIT"].includes(option) && common.limit !== undefined;
    if (isMisplaced || (option === "SORTBY" && order.length > 0)) {
      refuse("Write GROUPBY, SORTBY and LIMIT in this order, and each at most once.");
    }
    if (option === "GROUPBY") grouping = parseGrouping(args);
    else if (option === "SORTBY") {
      order = parseOrder(new Arguments(args.counted("SORTBY", maxFields)), grouping?.names ?? []);
      max = args.take("MAX") ? args.integer("MAX", maxResults) || defaultLimit : defaultLimit;
    } else if (option !== "LOAD") common.read(option);
    // The fields of the index need no loading, and others cannot be used.
    else if (!args.take("*")) args.counted("LOAD", 3 * maxFields);
  }
  if (grouping === undefined) refuse("FT.AGGREGATE needs GROUPBY. For sessions use FT.SEARCH.");
  const { base, positionOf } = common.finish(schema);
  return {
    ...base,
    type: "aggregate",
    order,
    limit: common.limit ?? max,
    names: grouping.names,
    groupBy: grouping.fields.map(positionOf),
    reducers: grouping.reducers.map(({ type, of }) => ({ type, at: of ? positionOf(of) : -1 })),
  };
}

function parseGrouping(args: Arguments) {
  const fields = args.counted("GROUPBY", maxFields).map(propertyOf);
  const names = [...fields];
  const reducers: { readonly type: Reducer["type"]; readonly of: string | undefined }[] = [];
  while (args.take("REDUCE")) {
    const type = args.expect("COUNT", "SUM", "MIN", "MAX", "AVG");
    const [of] = args.counted(`the fields of ${type}`, type === "COUNT" ? 0 : 1).map(propertyOf);
    if (type !== "COUNT" && !of) refuse(`${type} needs one field.`);
    const generated = `__generated_alias${type}${of ?? ""}`.toLowerCase();
    names.push(args.take("AS") ? args.next("the name after AS").text : generated);
    if (reducers.push({ type, of }) > maxFields) refuse(`Write at most ${maxFields} reducers.`);
  }
  return { fields, reducers, names };
}

function parseOrder(args: Arguments, names: readonly string[]): SortKey[] {
  const order: SortKey[] = [];
  while (!args.isAtEnd) {
    const at = names.indexOf(propertyOf(args.next("a field")));
    if (at < 0) refuse("SORTBY may only name the fields of GROUPBY, and the reducers.");
    order.push({ at, isDescending: args.take("ASC", "DESC") === "DESC" });
  }
  return order;
}

function propertyOf({ text }: Argument): string {
  return text.replace(/^@/, "");
}
