/**
 * Question: what does a program get that uses the sidecar in place of a Redis?
 * Method: real sidecars with three relief pods, beside one `redis-server` without a replica and
 * without persistence. Each part starts its own processes and warms them up. Its rounds visit the
 * systems in turn, and the medians are reported. The head of each part's file has the details. All
 * processes share the machine. `npm run bench -- redis hits search` runs two parts alone.
 * Not measured: real networks, and RediSearch.
 */
import { benchOf } from "../parts.ts";
import { measureHits, measureWrites } from "./commands.ts";
import { measureDjango } from "./django.ts";
import { measureSearch } from "./search.ts";
import type { Plan } from "./servers.ts";

/** Runs the benchmark. `small` only shows that it runs. */
export const runBench = benchOf<Plan>(
  { hits: measureHits, writes: measureWrites, django: measureDjango, search: measureSearch },
  {
    small: { rounds: 3, reads: 5_000, writes: 1_000, pages: 100, manySessions: 2_000 },
    real: { rounds: 9, reads: 100_000, writes: 20_000, pages: 1_000, manySessions: 100_000 },
  },
);
