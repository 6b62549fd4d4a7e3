/** Runs the shop on the database of `DATABASE_URL`, or else on a temporary one. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, globSync, mkdtempSync, readFileSync } from "node:fs";
import { rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import pg from "pg";

const here = import.meta.dirname;

/** Starts a server that only this user can reach, until the process ends. @returns its address. */
function startTemporaryDatabase(): string {
  const places = [
    ...(process.env["PATH"] ?? "").split(delimiter),
    ...globSync("/usr/lib/postgresql/*/bin"),
  ];
  const programs = places.find((it) => existsSync(join(it, "initdb")));
  if (programs === undefined) {
    console.error("Set DATABASE_URL to the address of a database, or install PostgreSQL.");
    process.exit(2);
  }
  const folder = mkdtempSync(join(tmpdir(), "orders-"));
  // PostgreSQL refuses to run as root.
  const nobody = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;
  if (nobody) chownSync(folder, nobody.uid, nobody.gid);
  const run = (program: string, ...args: string[]) =>
    execFileSync(join(programs, program), ["-D", "data", ...args], { ...nobody, cwd: folder });
  run("initdb", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync");
  run("pg_ctl", "start", "-l", "log", "-o", `-h '' -k '${folder}'`);
  process.once("exit", () => {
    run("pg_ctl", "stop", "-m", "immediate");
    rmSync(folder, { recursive: true });
  });
  return `postgres://postgres@localhost/postgres?host=${encodeURIComponent(folder)}`;
}

const uri = process.env["DATABASE_URL"] ?? startTemporaryDatabase();
const client = new pg.Client(uri);
await client.connect();
await client.query(readFileSync(join(here, "tables.sql"), "utf8"));
await client.end();

writeFileSync(join(here, "db.uri"), uri, { mode: 0o600 });
const command = join(here, "../../dist/cli/main.js");
const up = spawn(process.execPath, [command, "up", here, ...process.argv.slice(2)], {
  stdio: "inherit",
});
// Ctrl-C reaches `up` too. The database must outlive it.
process.on("SIGINT", () => undefined).on("SIGTERM", () => up.kill("SIGTERM"));
await once(up, "exit");
rmSync(join(here, "db.uri"));
process.exitCode = up.exitCode ?? 1;
