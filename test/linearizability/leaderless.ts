/**
 * A history of real processes that shared sessions without primaries and leases, and without any
 * fault. It is cut to one key, up to a violation.
 */
import { readFileSync } from "node:fs";
import type { Operation } from "./history.ts";

/** Every checker must reject it. */
export const leaderlessHistory = readFileSync(new URL("leaderless.jsonl", import.meta.url), "utf8")
  .trimEnd()
  .split("\n")
  .map((line) => JSON.parse(line) as Operation);
