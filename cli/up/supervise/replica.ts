/**
 * One program and its sidecar. The sidecar starts first and stops last. Each is restarted
 * independently, and the sidecar keeps its socket path.
 *
 * The sidecar's standard input is a pipe from `up` (`--parent-pipe 0`, see
 * runtime/process/parent-pipe.ts). `up` writes JSON lines to it, `{"program": {"pid": N,
 * "startTime": "…"}}` or `{"program": null}`, and the latest counts. End of file means that `up`
 * has gone, however it died. The sidecar then terminates the program's process group and exits.
 */
import { rmSync } from "node:fs";
import type { Writable } from "node:stream";
import { stripVTControlCharacters } from "node:util";
import { maxLosses } from "../../../resources/index.ts";
import type { TermDecision } from "../../../sidecar/terms/queue-term.ts";
import { formatLostJobs, lostQueue } from "../state/lost-jobs.ts";
import type { ReplicaPaths } from "./node-config.ts";
import type { Output } from "../output.ts";
import { awaitReadyFile, clearReadyFile, type ReadyAddresses } from "./ready-file.ts";
import type { RecordedProgram } from "../state/run-record.ts";
import { restartMessage } from "./restart-policy.ts";
import { announceRestart } from "./sidecar-client.ts";
import { type ProcessPlan, SupervisedProcess } from "./supervised-process.ts";

export interface ReplicaPlan {
  readonly program: string;
  readonly replica: number;
  /** `PROGRAM-REPLICA`. */
  readonly name: string;
  readonly nodeId: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly port: number | undefined;
  /** The port of its Redis listener, if it has one. */
  readonly redisPort?: number | undefined;
  /** The port of its SQS listener, if it has one. */
  readonly sqsPort?: number | undefined;
  /** A relief node has no program and stores shared sessions. */
  readonly isRelief: boolean;
  readonly paths: ReplicaPaths;
  /** Undefined for a node without a program. */
  readonly programProcess: ProcessPlan | undefined;
  /** Only for an app without a command: the variables with which the user starts its program. */
  readonly manualVariables?: Readonly<Record<string, string>>;
  readonly sidecarProcess: ProcessPlan;
}

export interface ReplicaComponents {
  readonly output: Output;
  /** Called when the result of `recorded()` has changed. */
  readonly onChanged: () => void;
}

/** How many lines of a sidecar's output are retained, to explain a failed start. */
const retainedLines = 5;

export class Replica {
  readonly plan: ReplicaPlan;
  readonly #components: ReplicaComponents;
  readonly #sidecar: SupervisedProcess;
  readonly #program: SupervisedProcess | undefined;
  readonly #lastLines: string[] = [];
  #lastErrorLine: string | undefined;
  /** The last error line of the current process. */
  #errorLine: string | undefined;
  #lastEndsMs: readonly number[] = [];
  #losses: Readonly<NonNullable<RecordedProgram["losses"]>> = [];
  #isFinished = false;
  #pipe: Writable | null = null;
  #ready: ReadyAddresses | undefined;
  #waiting = new AbortController();
  #onReady: () => void = () => {};
  #failStart: ((how: string) => void) | undefined;

  constructor(plan: ReplicaPlan, components: ReplicaComponents) {
    this.plan = plan;
    this.#components = components;
    this.#sidecar = this.#superviseSidecar();
    this.#program = plan.programProcess && this.#superviseProgram(plan.programProcess);
  }

  /**
   * Starts the sidecar and waits until it listens.
   * @returns Undefined on success. Otherwise how it exited, or that it timed out.
   */
  async startSidecar(timeoutMs: number): Promise<string | undefined> {
    const failed = new Promise<string>((resolve) => {
      this.#failStart = resolve;
    });
    const timer = setTimeout(() => this.#failStart?.(`took more than ${timeoutMs} ms`), timeoutMs);
    const ready = new Promise<undefined>((resolve) => {
      this.#onReady = () => resolve(undefined);
    });
    this.#sidecar.start();
    const failure = await Promise.race([failed, ready]);
    clearTimeout(timer);
    this.#failStart = undefined;
    return failure;
  }

  /** The prefix of the sidecar's lines in the output. */
  get sidecarName(): string {
    return `${this.plan.name}.sidecar`;
  }

  get lastSidecarLines(): readonly string[] {
    return this.#lastLines;
  }

  /** Undefined while the sidecar is not listening. */
  get addresses(): ReadyAddresses | undefined {
    return this.#ready;
  }

  /** @param variables Those that were not known when the run was planned. */
  startProgram(variables: ProcessPlan["environment"] = {}): void {
    this.#program?.addVariables(variables);
    this.#program?.start();
  }

  /** Starts the program again, also if it has finished. The sidecar keeps running. */
  async restartProgram(reason: string, graceMs: number): Promise<void> {
    if (this.#program === undefined) return;
    this.#components.output.event("info", `${reason}: restarting ${this.plan.name}`);
    await this.#program.restart(graceMs);
    // The exits of the old code must not count as a crash loop of the new one.
    this.#lastEndsMs = [];
    this.#isFinished = false;
    this.#components.onChanged();
  }

  /** Stops the program's whole process group, without a restart. */
  async stopProgram(graceMs: number): Promise<void> {
    await this.#program?.stop(graceMs);
  }

  /** Stops the sidecar, without a restart. */
  async stopSidecar(graceMs: number): Promise<void> {
    this.#waiting.abort();
    await this.#sidecar.stop(graceMs);
  }

  /** Kills both processes, without a restart and without waiting. */
  kill(): void {
    this.#waiting.abort();
    this.#program?.kill();
    this.#sidecar.kill();
  }

  /** The replica's entry in `run.json`. */
  recorded(): RecordedProgram {
    const { plan } = this;
    const sidecar = this.#sidecar;
    const program = this.#program;
    const ready = this.#ready;
    return {
      name: plan.program,
      role: plan.isRelief ? "relief" : "front",
      replica: plan.replica,
      nodeId: plan.nodeId,
      process: program?.process,
      port: plan.port,
      ...(plan.manualVariables && { isManual: true }),
      isFinished: this.#isFinished,
      restarts: program?.restarts ?? 0,
      lastEnd: program?.lastEnd,
      lastEndsMs: [...this.#lastEndsMs],
      lastErrorLine: this.#lastErrorLine,
      losses: [...this.#losses],
      sidecar: {
        process: sidecar.process,
        socketPath: plan.paths.appSocket,
        ...(ready?.admin === undefined ? {} : { admin: ready.admin }),
        ...(ready === undefined ? {} : { opsSocketPath: plan.paths.opsSocket }),
        restarts: sidecar.restarts,
      },
    };
  }

  #superviseSidecar(): SupervisedProcess {
    const { output, onChanged } = this.#components;
    const { plan } = this;
    const name = this.sidecarName;
    return new SupervisedProcess(plan.sidecarProcess, {
      onStarting: () => {
        clearReadyFile(plan.paths.readyFile);
        // A new sidecar could not bind the sockets that a killed one left behind.
        for (const socket of [plan.paths.appSocket, plan.paths.redisSocket, plan.paths.opsSocket]) {
          rmSync(socket, { force: true });
        }
      },
      onStarted: (_process, pipe) => {
        this.#pipe = pipe;
        this.#sendProgram();
        this.#awaitReady();
        onChanged();
      },
      onLine: (stream, line) => {
        this.#lastLines.push(line);
        if (this.#lastLines.length > retainedLines) this.#lastLines.shift();
        output.line({ name, stream }, line);
      },
      onEnded: (how, restartInMs) => {
        this.#pipe = null;
        this.#ready = undefined;
        this.#waiting.abort();
        this.#failStart?.(`ended with ${how}`);
        this.#logRestart(name, how, restartInMs);
        onChanged();
      },
    });
  }

  /** Records that a replicated queue was lost whose primary was this replica's sidecar. */
  queueLost(demand: string, decision: TermDecision): void {
    const loss = lostQueue(demand, decision, Date.now());
    this.#losses = [...this.#losses, loss].slice(-maxLosses);
    this.#components.output.event("warn", formatLostJobs(this.plan.name, loss));
    this.#components.onChanged();
  }

  #superviseProgram(plan: ProcessPlan): SupervisedProcess {
    const { output, onChanged } = this.#components;
    const { name } = this.plan;
    return new SupervisedProcess(plan, {
      onRestart: (phase) => announceRestart(this.plan.paths.opsSocket, phase),
      onStarted: () => {
        this.#sendProgram();
        onChanged();
      },
      onLine: (stream, line) => {
        output.line({ name, stream }, line);
        if (stream === "stderr") this.#recordErrorLine(line);
      },
      onEnded: (how, restartInMs) => {
        this.#recordExit();
        this.#sendProgram();
        this.#logRestart(name, how, restartInMs);
        onChanged();
      },
      onFinished: (how) => {
        this.#isFinished = true;
        this.#recordExit();
        this.#sendProgram();
        output.event("info", `${name} ended (${how}) and is not started again`);
        onChanged();
      },
    });
  }

  #recordExit(): void {
    this.#lastEndsMs = [...this.#lastEndsMs.slice(-1), Date.now()];
    this.#lastErrorLine = this.#errorLine;
    this.#errorLine = undefined;
  }

  #recordErrorLine(line: string): void {
    const cause = informativeLine(line);
    if (cause === undefined) return;
    if (this.#program?.process !== undefined) {
      this.#errorLine = cause;
      return;
    }
    // Output that was still in the pipe arrives after the exit.
    this.#lastErrorLine = cause;
    this.#components.onChanged();
  }

  #logRestart(name: string, how: string, restartInMs: number | undefined): void {
    if (restartInMs === undefined) return;
    this.#components.output.event("warn", restartMessage(name, how, restartInMs));
  }

  /** Tells the sidecar which program process is running now, or null. */
  #sendProgram(): void {
    const program = this.#program?.process ?? null;
    this.#pipe?.write(`${JSON.stringify({ program })}\n`);
  }

  #awaitReady(): void {
    this.#waiting.abort();
    const waiting = new AbortController();
    this.#waiting = waiting;
    void awaitReadyFile(this.plan.paths.readyFile, waiting.signal).then((ready) => {
      if (ready === undefined || waiting.signal.aborted) return;
      this.#ready = ready;
      this.#onReady();
      this.#components.onChanged();
    });
  }
}

const maxErrorLineLength = 200;

/**
 * Stack frames are indented. Node ends a crash with its version, and an error object with a brace.
 */
const decoration = /^(\s|$|\^|[\]})]|Node\.js v\d)/;

/**
 * Returns a line of standard error without colours and truncated, or undefined if it is a stack
 * frame or decoration. The last such line of a crash usually gives its cause.
 */
export function informativeLine(written: string): string | undefined {
  const line = stripVTControlCharacters(written);
  if (decoration.test(line)) return undefined;
  return line.length <= maxErrorLineLength ? line : `${line.slice(0, maxErrorLineLength - 1)}…`;
}
