/** The definition of an index: the arguments of FT.CREATE after its name. */
import { stepsOf } from "../../protocol/value-paths.ts";
import { type Argument, Arguments, refuse, searchLimits } from "./arguments.ts";

/** A hash field's name, or a JSONPath. `steps` are those of the latter, and `null` is `[*]`. */
export interface Path {
  readonly text: string;
  readonly steps: readonly (string | number | null)[];
}

interface FieldBase {
  readonly path: Path;
  /** Its name in queries. */
  readonly name: string;
  readonly isSortable: boolean;
  /** Sorting and grouping use its text in lower case. */
  readonly isNormalized: boolean;
}

interface TagOptions {
  readonly type: "TAG";
  /** Empty: the value is one tag. */
  readonly separator: string;
  readonly isCaseSensitive: boolean;
  /** The entry of `redis.tags` that names its path. Its value is then a tag of the record. */
  readonly tagPath?: string;
}

interface VectorOptions {
  readonly type: "VECTOR";
  readonly dimensions: number;
  readonly metric: "L2" | "IP" | "COSINE";
}

type FieldOptions = TagOptions | VectorOptions | { readonly type: "NUMERIC" | "TEXT" };

/** A field of an index. */
export type Field = FieldBase & FieldOptions;

/** Which records an index covers, and their fields. */
export interface Schema {
  readonly on: "HASH" | "JSON";
  /** At least one. The empty prefix covers all keys. */
  readonly prefixes: readonly string[];
  readonly fields: readonly Field[];
}

/** A record stores the hashes of this many prefixes. */
const maxColons = 4;
const maxSteps = 16;

/**
 * Call it within `parsing`.
 * @param tagPaths `redis.tags`.
 */
export function parseSchema(all: readonly Argument[], tagPaths: readonly string[]): Schema {
  const args = new Arguments(all, searchLimits.definitionBytes);
  const { on, prefixes } = parseHead(args);
  const fields: Field[] = [];
  do {
    const path = parsePath(args.next("a field").text, on);
    const name = args.take("AS") ? args.next("the field's name").text : path.text;
    if (fields.some((it) => it.name === name)) refuse(`Duplicate field in schema - ${name}`);
    const steps = JSON.stringify(
      on === "HASH" ? [path.text] : path.steps.map((it) => it?.toString()),
    );
    const tagPath = tagPaths.find((it) => JSON.stringify(stepsOf(it)) === steps);
    const options = parseOptions(args, on, tagPath);
    const isSortable = args.take("SORTABLE") !== undefined;
    const isCaseSensitive = options.type === "TAG" && options.isCaseSensitive;
    const keepsCase = args.take("UNF") !== undefined || isCaseSensitive || on === "JSON";
    fields.push({ path, name, isSortable, isNormalized: isSortable && !keepsCase, ...options });
  } while (!args.isAtEnd);
  if (fields.length > searchLimits.fields) {
    refuse(`An index may have ${searchLimits.fields} fields. Leave some out.`);
  }
  return { on, prefixes, fields };
}

function parseHead(args: Arguments): Omit<Schema, "fields"> {
  let on: Schema["on"] = "HASH";
  let prefixes: readonly string[] = [];
  for (;;) {
    // These only save memory in an inverted index.
    if (args.take("NOOFFSETS", "NOHL", "NOFREQS", "MAXTEXTFIELDS")) continue;
    const option = args.expect("ON", "PREFIX", "SCORE", "STOPWORDS", "SCHEMA");
    if (option === "SCHEMA") return { on, prefixes: prefixes.length === 0 ? [""] : prefixes };
    if (option === "ON") on = args.expect("HASH", "JSON");
    else if (option === "SCORE") args.next("the score");
    else if (option === "STOPWORDS") args.counted("STOPWORDS, which are not supported", 0);
    else prefixes = args.counted("PREFIX", searchLimits.fields).map(({ text }) => prefixOf(text));
  }
}

function prefixOf(text: string): string {
  if (text === "" || (text.endsWith(":") && text.split(":").length <= maxColons + 1)) return text;
  return refuse(`A PREFIX must be empty, or end in a colon and have at most ${maxColons} colons.`);
}

function parseOptions(
  args: Arguments,
  on: Schema["on"],
  tagPath: string | undefined,
): FieldOptions {
  const type = args.expect("TAG", "NUMERIC", "TEXT", "VECTOR");
  if (type === "VECTOR") return parseVector(args);
  let separator = on === "HASH" ? "," : "";
  let isCaseSensitive = false;
  for (;;) {
    const option = args.take("SEPARATOR", "CASESENSITIVE", "WEIGHT", "NOSTEM", "WITHSUFFIXTRIE");
    if (option === undefined) break;
    if (option === "WEIGHT") args.next("the weight");
    else if (option === "CASESENSITIVE") isCaseSensitive = true;
    else if (option === "SEPARATOR") separator = args.next("the separator").text;
    if (separator.length > 1) refuse("A SEPARATOR must be one character.");
  }
  if (type !== "TAG") return { type };
  if (tagPath === undefined) return { type, separator, isCaseSensitive };
  return { type, separator: "", isCaseSensitive: true, tagPath };
}

function parseVector(all: Arguments): VectorOptions {
  all.expect("FLAT", "HNSW");
  const args = new Arguments(all.counted("the vector's attributes", searchLimits.fields));
  let dimensions = 0;
  let metric: VectorOptions["metric"] | undefined;
  while (!args.isAtEnd) {
    // The search is always exact, so there is nothing to tune.
    if (args.take("INITIAL_CAP", "BLOCK_SIZE", "M", "EF_CONSTRUCTION", "EF_RUNTIME", "EPSILON")) {
      args.next("the attribute's value");
      continue;
    }
    const option = args.expect("TYPE", "DIM", "DISTANCE_METRIC");
    if (option === "TYPE") args.expect("FLOAT32");
    else if (option === "DIM") dimensions = args.integer("DIM", searchLimits.dimensions);
    else metric = args.expect("L2", "IP", "COSINE");
  }
  if (dimensions === 0 || metric === undefined) refuse("A VECTOR needs DIM and DISTANCE_METRIC.");
  return { type: "VECTOR", dimensions, metric };
}

/** Call it within `parsing`. */
export function parsePath(text: string, on: Schema["on"]): Path {
  if (on === "HASH") return { text, steps: [] };
  const step = /\.([^.[\]*]+)|\["([^"\\]*)"\]|\['([^'\\]*)'\]|\[(\d{1,9})\]|\[\*\]|\.\*/y;
  const steps: (string | number | null)[] = [];
  step.lastIndex = 1;
  while (text.startsWith("$") && steps.length <= maxSteps) {
    if (step.lastIndex === text.length) return { text, steps };
    const found = step.exec(text);
    if (found === null) break;
    steps.push(found[4] === undefined ? (found[1] ?? found[2] ?? found[3] ?? null) : +found[4]);
  }
  return refuse(
    `A JSON path is not supported. Write $ and up to ${maxSteps} of .name, ["name"], [0] and [*].`,
  );
}

/** The field of this name. Call it within `parsing`. */
export function fieldNamed({ fields }: Schema, name: string): Field {
  const found = fields.find((field) => field.name === name);
  return found ?? refuse(`Unknown field. The index has ${fields.map((it) => it.name).join(", ")}.`);
}
