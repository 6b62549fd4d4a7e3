/** Random records, and random queries over them, in the part of RediSearch that is supported. */
import type { SeededRandom } from "../../support/seeded-random.ts";

export type Word = string | Buffer;

/** An index, and how its records are written. */
export interface Index {
  readonly name: "hashes" | "json";
  readonly prefix: string;
}

export const indexes: readonly Index[] = [
  { name: "hashes", prefix: "app:h:" },
  { name: "json", prefix: "app:j:" },
];

const vector = (kind: string, metric: string) =>
  `VECTOR ${kind} 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC ${metric}`;
const fields = {
  // The tier has this path in `redis.tags`.
  user: "TAG CASESENSITIVE",
  roles: "TAG",
  tenant: "TAG SORTABLE",
  code: "TAG SEPARATOR ; CASESENSITIVE",
  rank: "NUMERIC SORTABLE",
  seen: "NUMERIC",
  cart: "NUMERIC",
  agent: "TEXT NOSTEM",
  note: "TEXT NOSTEM",
  l2: vector("FLAT", "L2"),
  ip: vector("FLAT", "IP"),
  cosine: vector("FLAT", "COSINE"),
};
const vectors = ["l2", "ip", "cosine"];

const users = ["ann", "Ann", "bob", "ann@example.com", "eve 2", "7"];
const tags = ["admin", "Admin", "adm", "north", "North-East", "south", "a b", "x.y", "42", "the"];
const words = [
  "firefox",
  "Fire",
  "fox",
  "chrome",
  "LINUX",
  "x86_64",
  "mobile",
  "the",
  "v12",
  "fir",
];
const separators = [" ", ", ", "/", "-", " (", "); ", ".", ":", "\t", "@", "'", "="];

/** The FT.CREATE of an index. */
export function definitionOf({ name, prefix }: Index): string[] {
  const schema = Object.entries(fields).flatMap(([field, type]) => [
    ...(name === "json" ? [field === "roles" ? "$.roles[*]" : `$.${field}`, "AS"] : []),
    field,
    ...type.split(" "),
  ]);
  const head = ["ON", name === "json" ? "JSON" : "HASH", "PREFIX", "1", prefix, "STOPWORDS", "0"];
  return ["FT.CREATE", name, ...head, "SCHEMA", ...schema];
}

/** A command, and which parts of its reply are determined. */
export interface Search {
  readonly command: readonly Word[];
  readonly isOrdered: boolean;
}

/** Makes records and searches from one seed. */
export class RandomSearches {
  readonly #random: SeededRandom;
  #parameters: Word[] = [];

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  /** `rank` is different in each record, so an order by it has no ties. Some are not indexable. */
  record({ name }: Index, rank: number): Record<string, unknown> {
    const isJson = name === "json";
    const some = (all: readonly string[]) => this.#times(1, 3, () => this.#random.pick(all));
    const text = () =>
      this.#times(1, 5, () => this.#random.pick(words) + this.#random.pick(separators)).join("");
    // The oracle would change the last digit of a number with 16 digits.
    const numbers = () => this.#times(3, 3, () => this.#random.integer(-8_192, 8_192) / 4_096);
    const all = {
      user: this.#random.pick(users),
      roles: isJson ? some(tags) : some(tags).join(this.#random.pick([",", " , "])),
      tenant: this.#random.pick(tags),
      code: some(tags).join(";"),
      seen: this.#random.chance(0.03) ? "soon" : this.#number(),
      cart: this.#number(),
      agent: text(),
      note: text(),
      other: text(),
      ...Object.fromEntries(vectors.map((it) => [it, isJson ? numbers() : bytesOf(numbers())])),
    };
    return {
      rank,
      ...Object.fromEntries(Object.entries(all).filter(() => this.#random.chance(0.85))),
    };
  }

  search({ name }: Index): Search {
    this.#parameters = [];
    const filter = this.#random.chance(0.05) ? "*" : this.#filter(0);
    const kind = this.#random.pick(["set", "set", "page", "nearest", "groups", "groups"] as const);
    const { args, isOrdered } = this.#options(kind, filter);
    const parameters = this.#parameters.length > 0 ? ["PARAMS", ...counted(this.#parameters)] : [];
    const command = kind === "groups" ? "FT.AGGREGATE" : "FT.SEARCH";
    return { command: [command, name, ...args, ...parameters, "DIALECT", "2"], isOrdered };
  }

  #options(kind: string, filter: string): { args: Word[]; isOrdered: boolean } {
    const direction = this.#random.pick(["ASC", "DESC"]);
    const page = ["LIMIT", String(this.#random.integer(0, 5)), String(this.#random.integer(0, 12))];
    if (kind === "set")
      return { args: [filter, "NOCONTENT", "LIMIT", "0", "1000"], isOrdered: false };
    if (kind === "page") {
      const names = new Set(
        this.#times(1, 3, () => this.#random.pick(["user", "seen", "agent", "code"])),
      );
      const content = this.#random.pick([[], ["NOCONTENT"], ["RETURN", ...counted([...names])]]);
      const limit = this.#random.pick([[], page]);
      return { args: [filter, ...content, "SORTBY", "rank", direction, ...limit], isOrdered: true };
    }
    if (kind === "nearest") {
      const wanted = this.#parameter(bytesOf(this.#times(3, 3, () => this.#random.next() - 0.5)));
      const knn = `KNN ${this.#random.integer(1, 12)} @${this.#random.pick(vectors)} ${wanted} AS far`;
      const order = ["SORTBY", this.#random.pick(["far", "rank"]), direction, "LIMIT", "0", "20"];
      return { args: [`(${filter})=>[${knn}]`, "RETURN", "1", "far", ...order], isOrdered: true };
    }
    const by = [
      ...new Set(this.#times(0, 2, () => this.#random.pick(["@user", "@tenant", "@cart"]))),
    ];
    const reducers = this.#times(0, 3, () =>
      this.#random.pick(["SUM", "MIN", "MAX", "AVG"]),
    ).flatMap((type, at) => [
      "REDUCE",
      type,
      "1",
      this.#random.pick(["@seen", "@rank"]),
      "AS",
      `r${at}`,
    ]);
    const top = ["REDUCE", "COUNT", "0", "AS", "n", "REDUCE", "MAX", "1", "@rank", "AS", "top"];
    const isOrdered = this.#random.chance(0.5);
    const first = this.#random.pick([[], ["@n", "DESC"], ...by.map((it) => [it, direction])]);
    const order = [
      "SORTBY",
      ...counted([...first, "@top", direction]),
      ...this.#random.pick([[], page]),
    ];
    const args = [filter, "GROUPBY", ...counted(by), ...top, ...reducers];
    return { args: isOrdered ? [...args, ...order] : args, isOrdered };
  }

  #filter(depth: number): string {
    const all = () => {
      const [first = "", second] = this.#times(1, 2, () => this.#unary(depth));
      if (second === undefined) return first;
      // RediSearch reads `-a b*` as `-(a b*)`, although it reads `-a b` as `(-a) b`.
      const isMisread = first.startsWith("-") && /^(?:\*|\w+\*)/.test(second);
      return isMisread ? `(${first}) ${second}` : `${first} ${second}`;
    };
    return this.#times(1, 2, all).join(this.#random.pick([" | ", "|"]));
  }

  #unary(depth: number): string {
    const sign = this.#random.chance(0.2) ? "-" : "";
    if (depth < 2 && this.#random.chance(0.2)) return `${sign}(${this.#filter(depth + 1)})`;
    const kind = this.#random.pick(["user", "tag", "tag", "range", "text"]);
    if (kind === "user") return `${sign}@user:{${this.#term(users)}}`;
    if (kind === "tag") {
      const alternatives = this.#times(1, 3, () => this.#term(tags)).join(
        this.#random.pick(["|", " | "]),
      );
      return `${sign}@${this.#random.pick(["roles", "tenant", "code"])}:{${alternatives}}`;
    }
    if (kind === "range") {
      const [low = 0, high = 0] = [this.#number(), this.#number()].toSorted((a, b) => a - b);
      const bounds = `${this.#bound(low, "-inf")} ${this.#bound(high, "+inf")}`;
      return `${sign}@${this.#random.pick(["seen", "cart", "rank"])}:[${bounds}]`;
    }
    const terms = this.#times(1, 2, () => this.#term(words));
    const text =
      terms.length > 1 ? `(${terms.join(this.#random.pick([" ", "|"]))})` : terms.join("");
    return sign + this.#random.pick(["", "@agent:", "@note:", "@agent|note:"]) + text;
  }

  #term(all: readonly string[]): string {
    const text = this.#random.pick(all);
    if (this.#random.chance(0.2)) return this.#parameter(text);
    // RediSearch finds nothing for a part of one character.
    if (!/^[a-z]{3,}$/i.test(text) || this.#random.chance(0.6))
      return text.replaceAll(/\W/g, "\\$&");
    return this.#random.pick([
      `${text.slice(0, 2)}*`,
      `*${text.slice(1, 3)}*`,
      `*${text.slice(-2)}`,
    ]);
  }

  #bound(value: number, infinity: string): string {
    if (this.#random.chance(0.2)) return infinity;
    return (
      this.#random.pick(["", "("]) +
      (this.#random.chance(0.2) ? this.#parameter(String(value)) : value)
    );
  }

  #parameter(value: Word): string {
    const name = `p${this.#parameters.length}`;
    this.#parameters.push(name, value);
    return `$${name}`;
  }

  /** Quarters, so that a sum does not depend on the order. */
  #number(): number {
    return this.#random.integer(-8, 24) / 4;
  }

  #times<T>(min: number, max: number, make: () => T): T[] {
    return Array.from({ length: this.#random.integer(min, max) }, make);
  }
}

function counted(all: readonly Word[]): Word[] {
  return [String(all.length), ...all];
}

function bytesOf(numbers: readonly number[]): Buffer {
  return Buffer.from(Float32Array.from(numbers).buffer);
}
