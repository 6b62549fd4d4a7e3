/** Counts the files and folders of what ran in all processes that loaded `coverage.ts`. */
import { readdirSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";

/** A start is over by then, which nothing tells: a new leader waits 15 s for its sidecars. */
const settleMs = 20_000;

/** @returns the functions that run in an idle time: periodic work, and no part of a journey. */
export async function periodicFunctions(idleMs: number): Promise<ReadonlySet<string>> {
  await delay(settleMs);
  await takeFunctions();
  await delay(idleMs);
  return new Set(await takeFunctions());
}

/** Runs a journey and prints its line; with `--files` also the files. */
export async function countJourney(
  name: string,
  periodic: ReadonlySet<string>,
  run: () => Promise<void>,
): Promise<void> {
  await takeFunctions();
  await run();
  const functions = (await takeFunctions()).filter((it) => !periodic.has(it));
  const files = [...new Set(functions.map((it) => it.replace(/\.js#.*/, ".ts")))].sort();
  const folders = [...new Set(files.map(folderOf))].sort();
  const counts = `${files.length} files, ${folders.length} folders`;
  process.stdout.write(`${name}: ${counts}: ${folders.join(", ")}\n`);
  if (process.argv.includes("--files")) process.stdout.write(`  ${files.join("\n  ")}\n`);
}

/** @returns the functions that ran since the last call. */
async function takeFunctions(): Promise<string[]> {
  const sockets = readdirSync(import.meta.dirname).filter((name) => name.endsWith(".sock"));
  const answers = sockets.map((name) =>
    // A process that was killed leaves its socket.
    text(connect(join(import.meta.dirname, name))).catch(() => ""),
  );
  return (await Promise.all(answers)).join("").split("\n").filter(Boolean);
}

/** The sidecar and the operator count by their modules, `runtime/` and the like as one folder. */
function folderOf(file: string): string {
  return /^(sidecar|operator)\/[^/]+(?=\/)|^[^/]+/.exec(file)?.[0] ?? file;
}
