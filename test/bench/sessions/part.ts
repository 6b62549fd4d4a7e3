/** The types and helpers that all parts of the benchmark share. */
import type { SessionCacheManager } from "../../../clients/typescript/index.ts";
import { cpuTimeUs } from "../cpu-time.ts";
import { type BenchRatio, type BenchRow, summarise } from "../report.ts";
import type { Fleet } from "./fleet.ts";
import { type LoadFigures, measureLoad } from "./load.ts";

/** How much is measured. */
export interface Plan {
  readonly rounds: number;
  /** Of one system in one round. */
  readonly durationMs: number;
  /** Calls before the first round. The CPU time of a write halves over the first 15,000. */
  readonly warmCalls: number;
  /** Of each check of consistency. */
  readonly tries: number;
  /** Each takes about 70 s. */
  readonly faultRounds: number;
  readonly manyFronts: number;
  readonly manySessions: number;
  /** For how long processes are left alone before they count as idle. */
  readonly restMs: number;
}

/** A part starts its own processes, adds its rows to `figures`, and returns its goals. */
export type Part<P = Plan> = (
  plan: P,
  figures: Figures,
  progress: (line: string) => void,
) => Promise<readonly BenchRatio[]>;

/** The figures of single rounds, by case and system. */
export class Figures {
  readonly #rows = new Map<
    string,
    { readonly row: Pick<BenchRow, "case" | "system" | "unit">; readonly values: number[] }
  >();

  add(benchCase: string, system: string, unit: string, value: number): void {
    const key = `${benchCase}|${system}`;
    const known = this.#rows.get(key) ?? { row: { case: benchCase, system, unit }, values: [] };
    known.values.push(value);
    this.#rows.set(key, known);
  }

  /** @throws {Error} when there is no such row. */
  median(benchCase: string, system: string): number {
    const known = this.#rows.get(`${benchCase}|${system}`);
    if (known === undefined) throw new Error(`"${benchCase}" was not measured for ${system}`);
    return summarise(known.row, known.values).median;
  }

  get rows(): readonly BenchRow[] {
    const byCase = Map.groupBy(this.#rows.values(), ({ row }) => row.case);
    return [...byCase.values()].flat().map(({ row, values }) => summarise(row, values));
  }
}

/** Process ids by their role, such as `fronts`. */
export type Pids = Readonly<Record<string, readonly number[]>>;

/** One way in which a program stores sessions. */
export interface SessionClient {
  /** The sidecars or servers behind it. */
  readonly pids: Pids;
  /** Resolves when a second replica has the session. */
  set(id: string, value: Buffer): Promise<unknown>;
  /** Resolves to undefined when there is no such session. */
  get(id: string): Promise<Buffer | undefined>;
}

/** The name of Spillway in the report. */
export const sdkSystem = "spillway, SDK";

/** A program of this process, with all sidecars of its fleet behind it. */
export function sdkClient(fleet: Fleet, sessions: SessionCacheManager): SessionClient {
  return {
    pids: { fronts: fleet.frontPids, "relief pods": fleet.reliefPids },
    set: (id, value) => sessions.set(id, value),
    get: (id) => sessions.get(id),
  };
}

/** The value of every session. */
export const sessionValue = Buffer.alloc(400, 1);

/** A program uses this many sessions again and again, so all of them fit its pod's table. */
export const activeSessions = 1_000;

/** The id for the call with this number. */
export function activeId(index: number): string {
  return `session-${String(index % activeSessions)}`;
}

/** A load, with the CPU time for each call, µs. */
interface CpuFigures extends LoadFigures {
  readonly cpuUs: number;
  readonly cpuByRoleUs: readonly (readonly [role: string, us: number])[];
}

/** Runs a load, and measures the CPU time of the processes meanwhile. */
export async function measureCpu(
  pids: Pids,
  ...load: Parameters<typeof measureLoad>
): Promise<CpuFigures> {
  const before = Object.entries(pids).map(([role, of]) => ({ role, of, us: cpuTimeUs(of) }));
  const figures = await measureLoad(...load);
  const cpuByRoleUs = before.map(
    ({ role, of, us }) => [role, (cpuTimeUs(of) - us) / figures.count] as const,
  );
  return { ...figures, cpuByRoleUs, cpuUs: cpuByRoleUs.reduce((sum, [, us]) => sum + us, 0) };
}
