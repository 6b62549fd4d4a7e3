/**
 * FT.SEARCH over JSON sessions of about 200 bytes. A range of numbers matches one session in 100,
 * and has to look at all. A user has five sessions, which are found by their tag. A second
 * connection writes a session every 2 ms, during the scans and then for as long without them.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Redis } from "ioredis";
import { quantile } from "../quantile.ts";
import { ratio } from "../report.ts";
import { forEachIndex } from "../sessions/load.ts";
import { activeId, type Part, sessionValue } from "../sessions/part.ts";
import { type Plan, startServers } from "./servers.ts";

const sessionsOfUser = 5;
const schema = "$.user AS user TAG $.visits AS visits NUMERIC";

async function fill(client: Redis, count: number): Promise<void> {
  await forEachIndex(count, 64, (index) => {
    const user = `u${String(Math.floor(index / sessionsOfUser))}`;
    const session = { user, visits: index % 100, token: "t".repeat(160) };
    return client.set(`sess:${String(index)}`, JSON.stringify(session), "EX", 7_200);
  });
  await client.call("FT.CREATE", ...`shop ON JSON PREFIX 1 sess: SCHEMA ${schema}`.split(" "));
}

/** @returns how long a search took, ms. @throws {Error} for a wrong number of matches. */
async function timeSearch(client: Redis, query: string, matches: number): Promise<number> {
  const startMs = performance.now();
  // ioredis speaks RESP3, and returns a map as a list of its keys and values.
  const reply = (await client.call("FT.SEARCH", "shop", query, "DIALECT", 2)) as unknown[];
  const found = reply[reply.indexOf("total_results") + 1];
  if (found !== matches) throw new Error(`${query} has found ${String(found)} sessions`);
  return performance.now() - startMs;
}

/** @returns the 99th percentile of the writes until `work` has ended, ms. */
async function writeDuring(writer: Redis, work: Promise<unknown>): Promise<number> {
  const tookMs: number[] = [];
  const ended = Promise.allSettled([work]).then(() => true);
  do {
    const startMs = performance.now();
    await writer.set(activeId(tookMs.length), sessionValue);
    tookMs.push(performance.now() - startMs);
  } while (!(await Promise.race([ended, delay(2, false)])));
  return quantile(tookMs, 0.99);
}

/** The time of a scan and of a search by tag, and how a scan delays writes. */
export const measureSearch: Part<Plan> = async ({ rounds, manySessions }, figures) => {
  await using servers = await startServers();
  const { client, system } = servers.ours;
  const writer = client.duplicate();
  servers.defer(() => writer.disconnect());
  await fill(client, manySessions);
  const scan = `FT.SEARCH over ${manySessions.toLocaleString("en")} sessions`;
  const byTag = `${scan}, by one tag`;
  const during = "writes during that scan, p99";
  const without = "writes without a scan, p99";
  for (let round = 0; round < rounds; round += 1) {
    const scanning = timeSearch(client, "@visits:[99 +inf]", manySessions / 100);
    figures.add(during, system, "ms", await writeDuring(writer, scanning));
    const scanMs = await scanning;
    figures.add(scan, system, "s", scanMs / 1_000);
    figures.add(without, system, "ms", await writeDuring(writer, delay(scanMs)));
    const query = `@user:{u${String(round)}}`;
    figures.add(byTag, system, "ms", await timeSearch(client, query, sessionsOfUser));
  }
  const median = (name: string) => figures.median(name, system);
  return [
    ratio(`${scan}, s`, median(scan), "<= 5"),
    ratio("FT.SEARCH by one tag, ms", median(byTag), "<= 50"),
    ratio("p99 of writes during a scan ÷ without", median(during) / median(without), "<= 3"),
  ];
};
