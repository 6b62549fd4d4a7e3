/**
 * A history of real processes that share sessions without primaries and leases, recorded with
 * `npm run torture -- linearizability --save FILE`. It is cut to one key, up to a violation.
 */
import { readFileSync } from "node:fs";
import type { Operation } from "./history.ts";

/** Every checker must reject it. */
export const leaderlessHistory = readFileSync(new URL("leaderless.jsonl", import.meta.url), "utf8")
  .trimEnd()
  .split("\n")
  .map((line) => JSON.parse(line) as Operation);
