/** The Lock of redis-py, and the guide's recipe that copies sessions, beside a real Redis. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type RedisTier, startRedisTier } from "../relief/redis-tier.ts";
import { startValkey } from "../relief/valkey-servers.ts";
import { blocksOf } from "../tidy/page-rules.ts";
import { installApp, pipInstall } from "./install.ts";
import { sectionOf } from "./page.ts";

let tier: RedisTier;
let cwd: string;
beforeAll(async () => {
  cwd = await installApp({ app: "redis-py", install: pipInstall });
  tier = await startRedisTier({ tags: ["$.user"] });
});
afterAll(() => tier.close());

async function run(command: string): Promise<string> {
  const script = `PATH=$PWD/.venv/bin:$PATH; ${command}`;
  return (await promisify(execFile)("sh", ["-c", script], { cwd })).stdout;
}

test("a Lock is taken, extended and released across two fronts, as on Redis", async () => {
  const real = `redis://127.0.0.1:${(await startValkey()).port}`;
  const seen = await run(`python3 locks.py ${tier.front(0).url} ${tier.front(1).url}`);
  expect(seen).toBe(await run(`python3 locks.py ${real} ${real}`));
  expect(seen).toMatch(/not owned\n40\n$/);
});

test("the guide's recipe copies live sessions with their TTLs and tags", async () => {
  const [program, command] = blocksOf(sectionOf("Copy the live sessions")).map(({ text }) => text);
  expect(program?.trim()).toBe(readFileSync(join(cwd, "copy_sessions.py"), "utf8").trim());
  const { client: old, port } = await startValkey();
  const bytes = Buffer.of(0, 255, 13, 10);
  const fill = old.pipeline();
  for (let at = 0; at < 300; at += 1) fill.set(`sess:${at}`, '{"user":"ann"}', "EX", 5_000);
  fill.set("sess:bytes", bytes).hset("sess:hash", "a", bytes).expire("sess:hash", 9_000);
  await fill.set("sess:large", "x".repeat(300_000)).sadd("sess:set", 1).set("cache", 1).exec();

  const ports = (command ?? "").replace(
    /:638[01]\b/g,
    (it) => `:${it === ":6380" ? port : tier.front(0).port}`,
  );
  const printed = await run(ports);
  for (const part of ["'copied': 302", "'skipped': 1", "too large"])
    expect(printed).toContain(part);
  const moved = new Redis(tier.front(1).socketPath);
  onTestFinished(() => moved.disconnect());
  expect(await moved.getBuffer("sess:bytes")).toEqual(bytes);
  expect(await moved.hgetBuffer("sess:hash", "a")).toEqual(bytes);
  expect(
    await Promise.all(["sess:7", "sess:hash", "sess:bytes", "cache"].map((it) => moved.ttl(it))),
  ).toEqual([expect.closeTo(5_000, -3), expect.closeTo(9_000, -3), -1, -2]);
  expect(await moved.call("SPILLWAY.REVOKE", "ann")).toBe(300);
});
