/**
 * A rate limiter sends a Lua script for each of 32 visitors, who have a key each. They share one
 * connection to the Redis listener, as in a Node program, or each has its own.
 */
import { Redis } from "ioredis";
import { eventually } from "../../support/eventually.ts";
import { ratio } from "../report.ts";
import { Fleet } from "./fleet.ts";
import { measureLoad } from "./load.ts";
import type { Part } from "./part.ts";

const visitors = 32;
const system = "spillway, Redis";
const script = `local hits = redis.call("INCR", KEYS[1])
  if hits == 1 then redis.call("EXPIRE", KEYS[1], 600) end
  return hits`;

const caseOf = (connections: number): string =>
  `scripts on ${visitors} keys: ${connections} connection${connections === 1 ? "" : "s"}`;

/** The rate of scripts on one connection, beside that on many. */
export const measureScripts: Part = async ({ rounds, durationMs }, figures) => {
  await using fleet = await Fleet.start({ fronts: 1, spec: { redis: { port: 0 } } });
  using stack = new DisposableStack();
  const clients = Array.from({ length: visitors }, () =>
    stack.adopt(new Redis(fleet.tier.redisSocketOf("web-0")), (it) => it.disconnect()),
  );
  await eventually(() => clients[0]?.set("first", "1"), { what: "a first write" });
  const measure = (connections: number) => {
    // A visitor is busy until its script has ended, so no two scripts share a key.
    const idle = Array.from({ length: visitors }, (_, visitor) => visitor);
    return measureLoad({ inFlight: visitors, durationMs }, async () => {
      const visitor = idle.pop() ?? 0;
      await clients[visitor % connections]?.eval(script, 1, `hits:${visitor}`);
      idle.push(visitor);
    });
  };
  // The first rounds only warm up.
  for (let round = -2; round < rounds; round += 1) {
    for (const connections of [1, visitors]) {
      const { perSecond } = await measure(connections);
      if (round >= 0) figures.add(caseOf(connections), system, "scripts/s", perSecond);
    }
  }
  const value = figures.median(caseOf(1), system) / figures.median(caseOf(visitors), system);
  return [ratio(`${caseOf(1)} ÷ ${visitors} connections`, value, ">= 0.75")];
};
