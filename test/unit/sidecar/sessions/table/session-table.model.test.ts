/** A table with spare capacity behaves like a Map whose entries expire. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { conflict, revoked } from "../../../../../sidecar/sessions/table/session-table.ts";
import { noStamp, type Stamp } from "../../../../../runtime/pure/stamp.ts";
import { tableRig } from "./table-rig.ts";

interface Kept {
  readonly value: Uint8Array;
  readonly version: Stamp;
  readonly tag: number;
  readonly hardEnd: number;
  end: number;
}

const tagOf = (low: number) => ({ low, high: low });

/** The table, its model, and the time of both. */
class Both {
  readonly rig = tableRig({ entryCount: 64, entrySizeBytes: 96 });
  readonly #kept = new Map<string, Kept>();
  readonly #revokedUntil = new Map<string, number>();
  readonly #versions: Stamp[] = [noStamp];
  #now = 1;

  wait(ms: number): void {
    this.#now += ms;
  }

  get(key: string): void {
    const found = this.#alive(key);
    const expected = this.#isRevoked(key) ? revoked : found?.value;
    expect(this.rig.get(key, this.#now)).toEqual(expected);
    if (found === undefined) return;
    const { readExpiresAtMs, readVersion } = this.rig.table;
    expect({ readExpiresAtMs, readVersion }).toEqual({
      readExpiresAtMs: found.end,
      readVersion: found.version,
    });
  }

  /** @param seen which version the writer has seen: undefined, it does not mind. */
  set(key: string, value: Uint8Array, life: readonly [number, number, number], seen?: number) {
    const [ttl, maxAge, tag] = life;
    const found = this.#alive(key);
    const expected =
      seen === undefined ? undefined : (this.#versions[seen % this.#versions.length] ?? noStamp);
    const written = this.rig.table.set(
      this.rig.keyOf(key),
      {
        value,
        expiresAtMs: this.#now + ttl,
        hardExpiresAtMs: this.#now + maxAge,
        keepsHardExpiry: false,
        tags: tag === 0 ? undefined : [tagOf(tag)],
      },
      this.#now,
      expected,
    );
    if (this.#isRevoked(key)) return void expect(written).toBe(revoked);
    if (expected !== undefined && expected !== (found?.version ?? noStamp)) {
      return void expect(written).toBe(conflict);
    }
    if (typeof written !== "object") throw new Error(`not written: ${String(written)}`);
    this.#versions.push(written);
    const hardEnd = this.#now + maxAge;
    this.#kept.set(key, {
      value,
      version: written,
      tag: tag === 0 ? (found?.tag ?? 0) : tag,
      hardEnd,
      end: Math.min(this.#now + ttl, hardEnd),
    });
  }

  delete(key: string): void {
    expect(this.rig.delete(key, this.#now)).toBe(this.#alive(key) !== undefined);
    this.#kept.delete(key);
  }

  touch(key: string, ttl: number): void {
    const found = this.#alive(key);
    expect(this.rig.touch(key, ttl, this.#now)).toBe(found !== undefined);
    if (found !== undefined) found.end = Math.min(this.#now + ttl, found.hardEnd);
  }

  revoke(key: string, maxAge: number): void {
    const until = this.#alive(key)?.hardEnd ?? this.#now + maxAge;
    expect(this.rig.table.revoke(this.rig.keyOf(key), until, this.#now)).toBeTypeOf("number");
    this.#revokedUntil.set(key, until);
    this.#kept.delete(key);
  }

  revokeTag(tag: number): void {
    expect(this.rig.table.revokeTag(tagOf(tag), this.#now)).toBeTypeOf("number");
    for (const [key, kept] of this.#kept) if (kept.tag === tag) this.#kept.delete(key);
  }

  #alive(key: string): Kept | undefined {
    const found = this.#kept.get(key);
    return found !== undefined && found.end > this.#now ? found : undefined;
  }

  #isRevoked(key: string): boolean {
    return (this.#revokedUntil.get(key) ?? 0) > this.#now;
  }
}

const keys = fc.constantFrom("a", "bb", "ü", "🙂");
const values = fc.uint8Array({ maxLength: 30 });
const lives = fc.tuple(fc.nat(50), fc.integer({ min: 1, max: 200 }), fc.nat(3));
type Step = (both: Both) => void;

const steps = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.nat(20).map(
      (ms): Step =>
        (both) =>
          both.wait(ms),
    ),
  },
  {
    weight: 5,
    arbitrary: keys.map(
      (key): Step =>
        (both) =>
          both.get(key),
    ),
  },
  {
    weight: 3,
    arbitrary: fc.tuple(keys, values, lives).map(
      (given): Step =>
        (both) =>
          both.set(...given),
    ),
  },
  {
    weight: 2,
    arbitrary: fc.tuple(keys, values, lives, fc.nat(9)).map(
      (given): Step =>
        (both) =>
          both.set(...given),
    ),
  },
  {
    weight: 3,
    arbitrary: fc.tuple(keys, fc.nat(50)).map(
      (given): Step =>
        (both) =>
          both.touch(...given),
    ),
  },
  {
    weight: 1,
    arbitrary: keys.map(
      (key): Step =>
        (both) =>
          both.delete(key),
    ),
  },
  {
    weight: 1,
    arbitrary: fc.tuple(keys, fc.nat(20)).map(
      (given): Step =>
        (both) =>
          both.revoke(...given),
    ),
  },
  {
    weight: 1,
    arbitrary: fc.integer({ min: 1, max: 3 }).map(
      (tag): Step =>
        (both) =>
          both.revokeTag(tag),
    ),
  },
);

test("the table behaves like a Map with expiry, versions, tags and revoked ids", async () => {
  await fc.assert(
    fc.property(fc.array(steps, { minLength: 40, maxLength: 80 }), (all) => {
      const both = new Both();
      for (const step of all) step(both);
    }),
    { numRuns: 500 },
  );
});
