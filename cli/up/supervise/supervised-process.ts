/**
 * Runs one process and restarts it according to its plan, until it is stopped.
 *
 *     idle ── start() ──▶ running ── exit ──▶ waiting ── delay ──▶ running
 *                            │                   │
 *                            └──── stop() ───────┴──▶ stopped
 *
 * If the plan allows no restart, an exit leads from running to stopped. `restart()` leads through
 * stopped to running, unless `stop()` or `kill()` was called.
 *
 * The process leads its own process group, so that its children can be killed with it, and so that
 * a Ctrl-C at the terminal reaches only `up`.
 */
import { type ChildProcess, spawn } from "node:child_process";
import type { Writable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { errorMessage } from "../../../runtime/error-message.ts";
import { processStartTime } from "../../../runtime/process/process-start-time.ts";
import { killGroup } from "../state/leftovers.ts";
import { LineSplitter } from "./line-splitter.ts";
import { shouldRestart, restartDelayMs } from "./restart-policy.ts";
import type { Restart } from "../../../resources/index.ts";
import type { ProcessIdentity } from "../state/run-record.ts";

export interface ProcessPlan {
  /** The absolute path of the executable, and its arguments. */
  readonly command: readonly [string, ...string[]];
  readonly folder: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Keeps a pipe to the child's standard input open. It closes when `up` exits. */
  readonly holdsPipe: boolean;
  /** Descriptors of `up` that the child gets as its descriptors from 3 on. @default none */
  readonly descriptors?: readonly (number | undefined)[];
  /** The signal that asks the process group to stop. @default SIGTERM */
  readonly stopSignal?: "SIGINT";
  readonly restart: Restart;
}

/** Listeners must not throw. */
export interface ProcessListener {
  /** Called right before each start. */
  readonly onStarting?: () => void;
  readonly onStarted: (process: ProcessIdentity, pipe: Writable | null) => void;
  readonly onLine: (stream: "stdout" | "stderr", line: string) => void;
  /** @param restartInMs The delay until the restart. Undefined if the process was stopped. */
  readonly onEnded: (how: string, restartInMs: number | undefined) => void;
  /** `restart()` awaits this before it ends the process, and again before it starts the next. */
  readonly onRestart?: (phase: "begin" | "end") => Promise<void>;
  /** The process exited by itself and is not restarted. */
  readonly onFinished?: (how: string) => void;
}

type State =
  | { readonly name: "idle" }
  | {
      readonly name: "running";
      readonly child: ChildProcess;
      readonly process: ProcessIdentity | undefined;
      readonly startedAtMs: number;
    }
  | { readonly name: "waiting"; readonly timer: NodeJS.Timeout }
  | { readonly name: "stopped" };

const groupPollMs = 20;

/** How long a killed process group may take to disappear. */
const reapTimeoutMs = 300;

export class SupervisedProcess {
  #plan: ProcessPlan;
  readonly #listener: ProcessListener;
  #state: State = { name: "idle" };
  #stopping = false;
  #restarting: Promise<void> | undefined;
  #lastDelayMs: number | undefined;
  #restarts = 0;
  #lastEnd: string | undefined;
  #exitWaiters: (() => void)[] = [];

  constructor(plan: ProcessPlan, listener: ProcessListener) {
    this.#plan = plan;
    this.#listener = listener;
  }

  /** Undefined while no process is running. */
  get process(): ProcessIdentity | undefined {
    return this.#state.name === "running" ? this.#state.process : undefined;
  }

  get restarts(): number {
    return this.#restarts;
  }

  /** How the process last exited: `exit code 1`, `SIGKILL`. */
  get lastEnd(): string | undefined {
    return this.#lastEnd;
  }

  /** They count from the next start. */
  addVariables(variables: ProcessPlan["environment"]): void {
    this.#plan = { ...this.#plan, environment: { ...this.#plan.environment, ...variables } };
  }

  /** Repeated calls, and calls after `stop`, have no effect. */
  start(): void {
    if (this.#state.name !== "idle" || this.#stopping) return;
    this.#spawn();
  }

  /**
   * Signals the process group to stop, and kills it after the grace period. Resolves when the whole
   * group has gone. The process is not restarted.
   */
  async stop(graceMs: number): Promise<void> {
    this.#stopping = true;
    await (this.#restarting ?? this.#terminate(graceMs));
  }

  /** Ends the process like `stop`, and starts it again at once. It has no effect before `start`. */
  async restart(graceMs: number): Promise<void> {
    if (this.#state.name === "idle" || this.#stopping) return;
    this.#restarting ??= this.#replace(graceMs);
    await this.#restarting;
  }

  async #replace(graceMs: number): Promise<void> {
    await this.#listener.onRestart?.("begin");
    await this.#terminate(graceMs);
    await this.#listener.onRestart?.("end");
    this.#restarting = undefined;
    this.#lastDelayMs = undefined;
    if (!this.#stopping) this.#spawn();
  }

  async #terminate(graceMs: number): Promise<void> {
    const state = this.#state;
    if (state.name === "waiting") clearTimeout(state.timer);
    if (state.name !== "running") {
      this.#state = { name: "stopped" };
      return;
    }
    const pid = state.child.pid;
    const ended = new Promise<void>((resolve) => this.#exitWaiters.push(resolve));
    if (pid === undefined) return ended;
    signalGroup(pid, this.#plan.stopSignal ?? "SIGTERM");
    await awaitGroupExit(pid, graceMs);
    killGroup(pid);
    await awaitGroupExit(pid, reapTimeoutMs);
    await ended;
  }

  /** Kills the process group without waiting. The process is not restarted. */
  kill(): void {
    this.#stopping = true;
    const state = this.#state;
    if (state.name === "waiting") clearTimeout(state.timer);
    if (state.name === "running" && state.child.pid !== undefined) killGroup(state.child.pid);
  }

  #spawn(): void {
    this.#listener.onStarting?.();
    const child = this.#trySpawn();
    if (child === undefined) return;
    const startTime = child.pid === undefined ? undefined : processStartTime(child.pid);
    const { pid } = child;
    const process = pid === undefined || startTime === undefined ? undefined : { pid, startTime };
    this.#state = { name: "running", child, process, startedAtMs: performance.now() };
    child.stdin?.on("error", () => {
      // The child exited during a write. The `exit` event reports that.
    });
    this.#follow(child);
    if (process !== undefined) this.#listener.onStarted(process, child.stdin);
  }

  /** Node throws some errors instead of emitting them, such as ETXTBSY while a compiler writes. */
  #trySpawn(): ChildProcess | undefined {
    const [file, ...args] = this.#plan.command;
    try {
      return spawn(file, args, {
        cwd: this.#plan.folder,
        env: { ...this.#plan.environment },
        detached: true,
        stdio: [
          this.#plan.holdsPipe ? "pipe" : "ignore",
          "pipe",
          "pipe",
          ...(this.#plan.descriptors ?? []),
        ],
      });
    } catch (error) {
      this.#lastEnd = errorMessage(error);
      this.#restartOrFinish(this.#lastEnd, null, 0);
      return undefined;
    }
  }

  #follow(child: ChildProcess): void {
    for (const stream of ["stdout", "stderr"] as const) {
      const lines = new LineSplitter((line) => this.#listener.onLine(stream, line));
      child[stream]?.on("data", (chunk: Buffer) => lines.push(chunk));
      child[stream]?.on("end", () => lines.end());
    }
    let failure: Error | undefined;
    child.once("error", (error) => {
      failure = error;
      // Without a pid no process was created, so there will be no `exit` event.
      if (child.pid === undefined) this.#onExit(child, error.message, null);
    });
    child.once("exit", (code, signal) => {
      this.#onExit(child, failure?.message ?? signal ?? `exit code ${code ?? "unknown"}`, code);
    });
  }

  #onExit(child: ChildProcess, how: string, exitCode: number | null): void {
    const state = this.#state;
    if (state.name !== "running" || state.child !== child) return;
    this.#lastEnd = how;
    if (this.#stopping || this.#restarting !== undefined) {
      // It has exited by itself before `#terminate`, which would have ended its children.
      if (this.#exitWaiters.length === 0 && child.pid !== undefined) killGroup(child.pid);
      this.#state = { name: "stopped" };
      this.#listener.onEnded(how, undefined);
      for (const resolve of this.#exitWaiters.splice(0)) resolve();
      return;
    }
    // Surviving children would hold on to the port, and run beside the restarted process.
    if (child.pid !== undefined) killGroup(child.pid);
    this.#restartOrFinish(how, exitCode, performance.now() - state.startedAtMs);
  }

  #restartOrFinish(how: string, exitCode: number | null, uptimeMs: number): void {
    if (!shouldRestart(this.#plan.restart, exitCode)) {
      this.#state = { name: "stopped" };
      this.#listener.onFinished?.(how);
      return;
    }
    const delayMs = restartDelayMs(this.#lastDelayMs, uptimeMs);
    this.#lastDelayMs = delayMs;
    const timer = setTimeout(() => {
      this.#restarts++;
      this.#spawn();
    }, delayMs);
    this.#state = { name: "waiting", timer };
    this.#listener.onEnded(how, delayMs);
  }
}

function signalGroup(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    process.kill(-pid, signal);
    return true;
  } catch {
    return false;
  }
}

/** Waits until a process group is empty, or until the timeout. */
async function awaitGroupExit(pid: number, timeoutMs: number): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs;
  while (signalGroup(pid, 0) && performance.now() < deadlineMs) await delay(groupPollMs);
}
