import { createClient, RESP_TYPES } from "redis";
import { expect, onTestFinished, test } from "vitest";
import { handleOf } from "../../../sidecar/sessions/keys/session-handles.ts";
import { SessionKeys } from "../../../sidecar/sessions/keys/session-keys.ts";
import { parseHex64 } from "../../../sidecar/sessions/table/index.ts";
import { startRedisTier } from "../../relief/redis-tier.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import {
  definitionOf,
  indexes,
  RandomSearches,
  type Search,
  type Word,
} from "./random-searches.ts";
import { hasRediSearch, startRediSearch } from "./redisearch.ts";
import { testSeed } from "../../support/test-seed.ts";

const hashSeed = "0123456789abcdef";
const keys = new SessionKeys(parseHex64(hashSeed));
const rounds = 10;
const changesInRound = 120;
const searchesInRound = 200;

async function connect(path: string, protocol: 2 | 3) {
  const client = await createClient({ socket: { path, tls: false }, RESP: protocol }).connect();
  onTestFinished(() => client.destroy());
  const typeMapping = { [RESP_TYPES.BLOB_STRING]: Buffer };
  return (command: readonly Word[]): Promise<unknown> =>
    client.sendCommand([...command], { typeMapping }).catch(String);
}

/** Bytes become Latin-1, keys become handles, and pairs of RESP2 become objects. */
function rowsOf(reply: unknown, { command, isOrdered }: Search): unknown {
  const plain = (it: unknown): unknown => {
    if (Buffer.isBuffer(it)) {
      const text = it.toString("latin1");
      return text.startsWith("app:") ? `handle:${handleOf(keys.forId(text))}` : text;
    }
    if (Array.isArray(it)) return it.map(plain);
    if (typeof it !== "object" || it === null) return it;
    return Object.fromEntries(Object.entries(it).map(([name, value]) => [name, plain(value)]));
  };
  const whole = plain(reply);
  if (typeof whole === "string") throw new Error(`${command.join(" ")}: ${whole}`);
  const { results, ...head } = Array.isArray(whole)
    ? { total_results: whole[0] as number, results: whole.slice(1).map(pairsAsObject) }
    : (whole as { results: unknown[] });
  const text = (it: unknown) => JSON.stringify(it, (_name, value: unknown) => sortedKeys(value));
  const rows = isOrdered ? results : results.toSorted((a, b) => (text(a) < text(b) ? -1 : 1));
  return { ...head, rows };
}

function pairsAsObject(it: unknown): unknown {
  if (!Array.isArray(it)) return it;
  return Object.fromEntries(it.flatMap((name, at) => (at % 2 === 0 ? [[name, it[at + 1]]] : [])));
}

function sortedKeys(it: unknown): unknown {
  const isObject = typeof it === "object" && it !== null && !Array.isArray(it);
  return isObject ? Object.entries(it).toSorted(([a], [b]) => (a < b ? -1 : 1)) : it;
}

/** RediSearch computes distances with 32 bits. */
function withTolerance(expected: unknown): unknown {
  return JSON.parse(JSON.stringify(expected), (name, value: unknown) =>
    name === "far" ? expect.toSatisfy((it) => Math.abs(Number(it) - Number(value)) < 1e-4) : value,
  );
}

skipUnless(hasRediSearch(), "needs micromamba, to install RediSearch")(
  "search, compared with RediSearch",
  () => {
    test("2,000 random queries over random records give the same sets and aggregates", async () => {
      const tier = await startRedisTier({ tags: ["$.user"], spec: { table: { hashSeed } } });
      onTestFinished(tier.close);
      const oracle = await startRediSearch();
      const pairs = [
        { real: await connect(oracle, 2), ours: await connect(tier.front(0).socketPath, 2) },
        { real: await connect(oracle, 3), ours: await connect(tier.front(1).socketPath, 3) },
      ];
      const random = new SeededRandom(testSeed);
      const make = new RandomSearches(random);
      const both = async (command: Word[], forOracle = command): Promise<void> => {
        const { real, ours } = random.pick(pairs);
        expect(await ours(command), command.join(" ")).toEqual(await real(forOracle));
      };
      for (const index of indexes) await both(definitionOf(index));
      let rank = 0;
      let withResults = 0;
      for (let round = 0; round < rounds; round += 1) {
        for (let change = 0; change < changesInRound; change += 1) {
          const index = random.pick(indexes);
          // Some keys are outside of the index, or under the prefix of the other one.
          const prefix = random.chance(0.9)
            ? index.prefix
            : random.pick(["app:", "app:h:", "app:j:"]);
          const key = `${prefix}${random.integer(0, 120)}`;
          const record = make.record(index, (rank += 1) / 16);
          await both(["DEL", key]);
          if (random.chance(0.1)) continue;
          const json = JSON.stringify(record);
          const fields = Object.entries(record).flat();
          const hash = fields.map((it) => (Buffer.isBuffer(it) ? it : String(it)));
          if (index.name === "hashes") await both(["HSET", key, ...hash]);
          else await both(["SET", key, json], ["JSON.SET", key, "$", json]);
        }
        for (let count = 0; count < searchesInRound; count += 1) {
          const search = make.search(random.pick(indexes));
          const { real, ours } = random.pick(pairs);
          const replies = await Promise.all([ours(search.command), real(search.command)]);
          const [found, expected] = replies.map((reply) => rowsOf(reply, search));
          expect(found, `seed ${testSeed}: ${search.command.join(" ")}`).toEqual(
            withTolerance(expected),
          );
          if ((expected as { rows: unknown[] }).rows.length > 0) withResults += 1;
        }
      }
      // Empty results would agree too easily.
      expect(withResults).toBeGreaterThan(0.7 * rounds * searchesInRound);
    }, 600_000);
  },
);
