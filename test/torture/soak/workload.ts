/** Definitions that the soak test and its programs share. */
import { randomUUID } from "node:crypto";
import { appendFileSync } from "node:fs";
import type { Entry } from "./checker.ts";

export const stores = { replicated: "Memory", postgres: "Postgres" } as const;

export function demandsOf(store: string): string[] {
  return [store, ...["children", "pushed", "tenants", "limits"].map((it) => `${store}-${it}`)];
}

/** In memory, `STORE-limits` has room for so many dead jobs and idempotency keys. */
export const limits = { dead: 20, keys: 50 } as const;

export const keyAgeMs = 30_000;

export const tombstoneMs = 20_000;

/** So many pushed jobs of each store run until the end. Short ones pass through two more slots. */
export const longPushes = 200;

/** So many tenants has each `STORE-tenants` at a time: 2,000 in a run of 40 minutes. */
export function tenantsAtOnce(minutes: number): number {
  return Math.round(50 * minutes);
}

/** These are in the programs' working directory. The load ends when `stop` exists. */
export const files = { journal: "journal.jsonl", stop: "stop" } as const;

export interface Task {
  readonly id: string;
  readonly act: "plain" | "fail" | "reject" | "hold" | "stop" | "steps" | "batch" | "hang";
}

/** A new word. It has no digits, because error messages are grouped without their numbers. */
export function fresh(): string {
  return randomUUID().replace(/[\d-]/g, (it) => "ghijklmnop"[Number(it)] ?? "");
}

export function newTask(act: Task["act"] = "plain"): Task {
  return { id: `${act}-${fresh()}`, act };
}

/** It writes at once, because the program may be killed at any time. */
export function record(entry: Entry): void {
  appendFileSync(files.journal, `${JSON.stringify(entry)}\n`);
}

/** A program's first argument is its name. */
export function recordActivity(activity: string, error?: string): void {
  const name = `${process.argv[2]}: ${activity}`;
  record({ type: "activity", name, atMs: Date.now(), ...(error && { error }) });
}
