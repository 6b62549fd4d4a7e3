/**
 * Records histories of programs that use the SDK, with 3 real fronts and real relief processes,
 * while faults happen to all of them. A tier serves many histories, and each has keys of its own.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { errorMessage } from "../../runtime/error-message.ts";
import { nextMessage } from "../bench/children.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { TierProcesses } from "../support/tier-processes.ts";
import { type PlannedFault, planFaults, type Program } from "./faults.ts";
import { machineNowMs, type RecordedOperation } from "./history.ts";
import type { Workload } from "./program.ts";

/** A fault that has happened, with its times in the history. */
export interface RecordedFault {
  readonly family: string;
  readonly description: string;
  readonly startMs: number;
  readonly endMs: number;
}

/** One history. */
export interface Recording {
  readonly seed: number;
  /** Time 0 of the history, to find it in the log. */
  readonly startedAtEpochMs: number;
  readonly durationMs: number;
  /** For how long the tier was idle before the faults. */
  readonly idleMs: number;
  /** By their start. */
  readonly operations: readonly RecordedOperation[];
  readonly faults: readonly RecordedFault[];
  /** Crashes, and a recovery that has failed. The tier is then of no more use. */
  readonly failures: readonly string[];
}

const keysOfHistory = 5;
/** These histories first cache their keys, and then leave the tier alone until it rests. */
const idle = { everySeeds: 25, durationMs: 60_000 } as const;

class ProgramProcess implements Program {
  readonly #sidecars: string;
  #child: ChildProcess | undefined;
  #workload: Workload | undefined;

  constructor(tier: TierProcesses, front: string) {
    const fronts = [front, ...tier.fronts.filter((it) => it !== front)];
    this.#sidecars = JSON.stringify(fronts.map((it) => tier.sidecarOf(it)));
  }

  async start(): Promise<void> {
    this.#child = fork(new URL("program.ts", import.meta.url), [this.#sidecars]);
    await nextMessage(this.#child, "a program");
    // Values must stay unique.
    if (this.#workload) this.begin({ ...this.#workload, client: `${this.#workload.client}'` });
  }

  begin(workload: Workload): void {
    this.#workload = workload;
    this.#running().send(workload);
  }

  async finish(): Promise<void> {
    this.#running().send("finish");
    await nextMessage(this.#running(), "a program");
  }

  pause(): () => void {
    const child = this.#running();
    child.kill("SIGSTOP");
    return () => void child.kill("SIGCONT");
  }

  async kill(): Promise<void> {
    if (this.#child?.kill("SIGKILL") === true) await once(this.#child, "exit");
  }

  #running(): ChildProcess {
    if (this.#child?.connected !== true) throw new Error("a program has ended by itself");
    return this.#child;
  }
}

/** A tier with a program at each front. */
export class HistoryRecorder {
  readonly #tier: TierProcesses;
  readonly #usualReliefs: number;
  readonly #programs: ReadonlyMap<string, ProgramProcess>;

  private constructor(tier: TierProcesses) {
    this.#tier = tier;
    this.#usualReliefs = tier.reliefs.length;
    this.#programs = new Map(tier.fronts.map((it) => [it, new ProgramProcess(tier, it)]));
    process.once("exit", this.close);
  }

  static async start(reliefs: number, relays = 0): Promise<HistoryRecorder> {
    const recorder = new HistoryRecorder(await TierProcesses.start({ fronts: 3, reliefs, relays }));
    await Promise.all([...recorder.#programs.values()].map((program) => program.start()));
    return recorder;
  }

  /** The output of the sidecars so far. */
  get log(): string {
    return readFileSync(this.#tier.logFile, "utf8");
  }

  /** Records until the tier has recovered from the faults of the seed. */
  async record(seed: number): Promise<Recording> {
    const random = new SeededRandom(seed);
    const planned = planFaults(this.#tier, this.#usualReliefs, random);
    const keys = Array.from({ length: keysOfHistory }, (_, index) => `${seed}-${index}`);
    const fileOf = (front: string) => join(dirname(this.#tier.logFile), `${front}.jsonl`);
    const originMs = machineNowMs();
    const startedAtEpochMs = Date.now();
    const faults: RecordedFault[] = [];
    const failures: string[] = [];
    const noteFailure = (error: unknown): void => void failures.push(errorMessage(error));
    const begin = (suffix: string): void => {
      for (const [front, program] of this.#programs) {
        const keyOnlyRead = keys[this.#tier.fronts.indexOf(front)];
        const client = front + suffix;
        const file = fileOf(front);
        program.begin({ client, keys, keyOnlyRead, seed: random.fork().seed, file, originMs });
      }
    };
    const finish = () => Promise.all([...this.#programs.values()].map((it) => it.finish()));
    const idleMs = seed % idle.everySeeds === 0 ? idle.durationMs : 0;
    try {
      for (const front of this.#tier.fronts) writeFileSync(fileOf(front), "");
      if (idleMs > 0) {
        begin(" before");
        await finish();
        await delay(idleMs);
      }
      begin("");
      const inject = async (fault: PlannedFault) =>
        faults.push(await this.#inject(fault, originMs));
      await Promise.all(planned.map((fault) => inject(fault).catch(noteFailure)));
      await this.#tier.ready();
      await finish();
    } catch (error) {
      noteFailure(error);
    }
    return {
      seed,
      startedAtEpochMs,
      durationMs: machineNowMs() - originMs,
      idleMs,
      operations: readOperations(this.#tier.fronts.map(fileOf)),
      faults: faults.toSorted((one, other) => one.startMs - other.startMs),
      failures: [...this.#tier.crashes, ...failures],
    };
  }

  /** Kills every process, and removes all files. */
  readonly close = (): void => {
    process.off("exit", this.close);
    for (const program of this.#programs.values()) void program.kill();
    this.#tier.close();
  };

  async #inject(fault: PlannedFault, originMs: number): Promise<RecordedFault> {
    const { kind, victim, peer } = fault;
    await delay(fault.atMs);
    const startMs = machineNowMs() - originMs;
    const undo = await kind.begin({
      tier: this.#tier,
      programOf: (front) => this.#programs.get(front) as Program,
      usualReliefs: this.#usualReliefs,
      victim,
      peer,
    });
    await delay(fault.durationMs);
    await undo();
    const description = `${victim} ${kind.name.replace("one relief pod", peer)}`;
    return { family: kind.family, description, startMs, endMs: machineNowMs() - originMs };
  }
}

/** The result of a write replaces the line that was written before it was sent. */
function readOperations(files: readonly string[]): RecordedOperation[] {
  // The last line of a killed program is complete, because the kernel finishes a small write.
  const lines = files.flatMap((file) => readFileSync(file, "utf8").split("\n").slice(0, -1));
  const operations = lines.map((line) => JSON.parse(line) as RecordedOperation);
  const byCall = new Map(operations.map((it) => [`${it.client} ${it.startMs}`, it]));
  return [...byCall.values()]
    .filter((it) => !("hasNoEffect" in it))
    .toSorted((one, other) => one.startMs - other.startMs);
}
