/**
 * The indexes of a tier: those of `spec.indexes`, and those of FT.CREATE. The latter are one record
 * of the tier that does not expire, so every front sees a change at once.
 */
import { catalogCodec } from "../../../proto/gen/codecs/sessions-search.ts";
import type { SessionTierSettings } from "../../../resources/settings/index.ts";
import { noStamp, type Stamp } from "../../../runtime/pure/stamp.ts";
import { refusal, type Result } from "../../refusals/refusal.ts";
import { toLatin1 } from "../keys/session-keys.ts";
import { noAbsoluteTimeoutMs } from "../../../runtime/pure/session-lifetime.ts";
import { revokedId } from "../service/session-refusals.ts";
import { decodeWith } from "../wire/wire.ts";
import { searchLimits } from "../search/engine/index.ts";
import { readIndex } from "../search/scan-codec.ts";
import { type IndexSource, schemaOf, type SearchTier } from "../search/search-plan.ts";
import type { FrontHost } from "./front-host.ts";
import { refusalOf } from "./result-refusals.ts";

type IndexSettings = SessionTierSettings["indexes"][number];
type Indexes = Map<string, IndexSource>;

const lifetime = { ttlMs: noAbsoluteTimeoutMs, maxAgeMs: noAbsoluteTimeoutMs } as const;
/** Another front may change the record between the read and the write. */
const maxAttempts = 2 * searchLimits.indexes;
const namePattern = /^[!-~]{1,128}$/;

const invalid = (detail: string) => refusal("INVALID_ARGUMENT", detail);
/** Clients know this refusal by its text. */
export const indexExists = invalid("Index already exists");
const unknownIndex = refusal(
  "UNKNOWN_INDEX",
  "The SessionTier has no index of this name. Add it to spec.indexes, or send FT.CREATE.",
);

const unreadable = refusal(
  "INTERNAL",
  "The stored list of the indexes of FT.CREATE cannot be decoded, and is left as it is. If a later " +
    "release wrote it, upgrade this pod. Otherwise declare the indexes in spec.indexes.",
);

/** Reads and changes the indexes of one tier. */
export class IndexCatalog {
  readonly #front: Pick<FrontHost, "call">;
  readonly #tier: SearchTier;
  readonly #key: string;
  #declared: Indexes = new Map();

  constructor(front: Pick<FrontHost, "call">, tier: SearchTier) {
    this.#front = front;
    this.#tier = tier;
    this.#key = toLatin1(tier.keys.forIndexes());
  }

  /** Sets `spec.indexes`. They hide stored indexes of the same names. */
  declare(indexes: readonly IndexSettings[]): void {
    this.#declared = new Map(indexes.map((index) => [index.name, sourceOf(index)]));
  }

  async names(): Promise<Result<readonly string[]>> {
    const stored = await this.#read();
    if (!stored.ok) return stored;
    const names = new Set([...this.#declared.keys(), ...stored.value.indexes.keys()]);
    return { ok: true, value: [...names].toSorted() };
  }

  /** Refusal: UNKNOWN_INDEX. */
  async get(name: string): Promise<Result<IndexSource>> {
    const declared = this.#declared.get(name);
    if (declared !== undefined) return { ok: true, value: declared };
    const stored = await this.#read();
    if (!stored.ok) return stored;
    const value = stored.value.indexes.get(name);
    return value === undefined ? unknownIndex : { ok: true, value };
  }

  /** Refusal: INVALID_ARGUMENT. */
  async create(name: string, index: IndexSource): Promise<Result<void>> {
    if (!namePattern.test(name)) {
      return invalid("The name of an index must be 1 to 128 ASCII characters without spaces.");
    }
    const schema = schemaOf(index, this.#tier);
    if (!schema.ok) return invalid(schema.problem);
    return this.#change((indexes) => {
      if (indexes.has(name) || this.#declared.has(name)) return indexExists;
      if (indexes.set(name, index).size <= searchLimits.indexes) return undefined;
      return invalid(`FT.CREATE may make ${searchLimits.indexes} indexes. Drop one first.`);
    });
  }

  /** Refusals: UNKNOWN_INDEX, INVALID_ARGUMENT. */
  async drop(name: string): Promise<Result<void>> {
    if (this.#declared.has(name)) return invalid("The index is in spec.indexes. Remove it there.");
    return this.#change((indexes) => (indexes.delete(name) ? undefined : unknownIndex));
  }

  /** @param edit Changes the indexes, or returns a refusal. */
  async #change(edit: (indexes: Indexes) => Result<void> | undefined): Promise<Result<void>> {
    for (let attempt = 1; ; attempt += 1) {
      const stored = await this.#read();
      if (!stored.ok) return stored;
      const { indexes, version: expected } = stored.value;
      const refused = edit(indexes);
      if (refused !== undefined) return refused;
      const session = { value: encode(indexes), expected, ...lifetime };
      const key = this.#key;
      const result = await this.#front.call({ type: "write", key, session, isInternal: true });
      if (result.type === "session") return { ok: true, value: undefined };
      const isConflict = result.type === "refused" && result.reason === "conflict";
      if (!isConflict || attempt === maxAttempts) return refusalOf(result, revokedId);
    }
  }

  async #read(): Promise<Result<{ readonly indexes: Indexes; readonly version: Stamp }>> {
    const result = await this.#front.call({ type: "read", key: this.#key });
    if (result.type === "refused" && (result.reason === "none" || result.reason === "ended"))
      return { ok: true, value: { indexes: new Map(), version: noStamp } };
    if (result.type !== "session" || result.value === undefined)
      return refusalOf(result, revokedId);
    const entries = decodeWith(catalogCodec, result.value, ({ indexes }) =>
      indexes.map((it) => [it.name, readIndex(it)] as const),
    );
    if (entries === undefined) return unreadable;
    return { ok: true, value: { indexes: new Map(entries), version: result.version } };
  }
}

function encode(indexes: Indexes): Uint8Array {
  return catalogCodec.encode({ indexes: Array.from(indexes, ([name, it]) => ({ name, ...it })) });
}

function sourceOf({ database, prefixes, fields }: IndexSettings): IndexSource {
  const on = fields[0]?.path.startsWith("$") === true ? "JSON" : "HASH";
  const words = ["ON", on, "PREFIX", prefixes.length, ...prefixes, "SCHEMA"];
  for (const { path, name, type, separator, caseSensitive, dimensions = 0, metric } of fields) {
    words.push(path, "AS", name, type);
    if (type === "tag" && separator !== undefined) words.push("SEPARATOR", separator);
    if (type === "tag" && caseSensitive) words.push("CASESENSITIVE");
    if (type === "vector") words.push("FLAT", 4, "DIM", dimensions, "DISTANCE_METRIC", metric);
  }
  return { database, definition: words.map((word) => Buffer.from(String(word))) };
}
