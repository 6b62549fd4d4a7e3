/**
 * Runs the PostgreSQL of `database-plan.ts`. It starts before the sidecars, stops after them, and
 * is restarted like them.
 *
 * The first run creates the data folder with `initdb`. That writes under another name, so a folder
 * with the final name is complete, and `up` never deletes it.
 *
 * The server listens only on a unix socket in the state folder. It asks for no password, because no
 * other user can open that folder.
 */
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync } from "node:fs";
import { readFileSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Restart } from "../../../resources/index.ts";
import { processStartTime } from "../../../runtime/process/process-start-time.ts";
import { LocalError, throwIfStopped } from "../local-error.ts";
import { runIdVariable } from "../state/leftovers.ts";
import type { ProcessIdentity } from "../state/run-record.ts";
import { replaceFile } from "../state/state-folder.ts";
import { type DatabasePlan, databasePort, databaseUser } from "./database-plan.ts";
import type { ReplicaComponents } from "./replica.ts";
import { restartMessage } from "./restart-policy.ts";
import { SupervisedProcess } from "./supervised-process.ts";

/**
 * PostgreSQL cannot watch the pipe from `up`, as a sidecar does. So this script leaves a shell in
 * the process group, which interrupts the group when the pipe closes. That shell is forked twice,
 * because the server would take the death of an unknown child for a crash.
 */
const untilPipeCloses = `
  exec 3<&0
  ( (read -r _ <&3; kill -INT 0) & )
  exec "$@" 3<&- </dev/null`;

/** The name in the output. */
const name = "postgres";

/** The limit of `initdb`, and of a start with its crash recovery. */
const stepTimeoutMs = 120_000;
const pollMs = 20;

/** The processes of a killed server keep the next one out until they have noticed its death. */
const maxRestartsAtStart = 5;

/** How many lines of the log are retained, to explain a failed start. */
const retainedLines = 4;

export class DatabaseServer {
  readonly #plan: DatabasePlan;
  readonly #runId: string;
  readonly #components: ReplicaComponents;
  /** First `initdb`, if it is needed, and then the server. */
  #current: SupervisedProcess | undefined;
  #lastLines: readonly string[] = [];
  #hasStarted = false;

  constructor(plan: DatabasePlan, runId: string, components: ReplicaComponents) {
    this.#plan = plan;
    this.#runId = runId;
    this.#components = components;
  }

  /** Undefined while neither `initdb` nor the server is running. */
  get process(): ProcessIdentity | undefined {
    return this.#current?.process;
  }

  /**
   * Resolves when the server accepts connections.
   * @throws {LocalError} `DATABASE_FAILED`, or `STOPPED` if `signal` aborts. Call `stop` then too.
   */
  async start(signal: AbortSignal): Promise<void> {
    const { dataFolder, socketFolder, uri, uriFile } = this.#plan;
    if (!existsSync(dataFolder)) await this.#createDataFolder(signal);
    const settings = {
      listen_addresses: "",
      // The setting is a list, and a path may have a comma.
      unix_socket_directories: `"${socketFolder.replaceAll('"', '""')}"`,
      unix_socket_permissions: "0700",
      port: databasePort,
      log_line_prefix: "%e ",
      // A statement may contain a payload, and so may the detail and the context of an error.
      log_min_error_statement: "panic",
      log_error_verbosity: "terse",
    };
    const flags = Object.entries(settings).map(([key, value]) => `--${key}=${value}`);
    const server = this.#run("postgres", ["-D", dataFolder, ...flags], "always");
    await this.#waitUntil(signal, () => {
      if (server.restarts >= maxRestartsAtStart)
        throw this.#failure(`ended with ${server.lastEnd}`);
      const lock = readLock(dataFolder);
      return lock?.isReady === true && lock.pid === server.process?.pid;
    });
    this.#hasStarted = true;
    replaceFile(uriFile, uri);
  }

  /** Stops it without a restart. A server that exceeds its time recovers at the next start. */
  async stop(graceMs: number): Promise<void> {
    await this.#current?.stop(graceMs);
  }

  /** Kills it, without a restart and without waiting. */
  kill(): void {
    this.#current?.kill();
  }

  async #createDataFolder(signal: AbortSignal): Promise<void> {
    const { dataFolder } = this.#plan;
    const incomplete = `${dataFolder}.incomplete`;
    this.#components.output.event("info", `creating a PostgreSQL database in ${dataFolder}`);
    mkdirSync(dirname(dataFolder), { recursive: true, mode: 0o700 });
    rmSync(incomplete, { recursive: true, force: true, maxRetries: 3 });
    const flags = ["--auth-local=trust", "--auth-host=reject", "--encoding=UTF8", "--no-locale"];
    const initdb = this.#run("initdb", ["-D", incomplete, "-U", databaseUser, ...flags], "never");
    await this.#waitUntil(signal, () => initdb.lastEnd !== undefined);
    if (initdb.lastEnd !== "exit code 0") throw this.#failure(`ended with ${initdb.lastEnd}`);
    renameSync(incomplete, dataFolder);
    // If a power cut undid the rename, the next run would delete the jobs.
    const parent = openSync(dirname(dataFolder), "r");
    fsyncSync(parent);
    closeSync(parent);
  }

  #run(program: string, args: readonly string[], restart: Restart): SupervisedProcess {
    const { output, onChanged } = this.#components;
    const { programsFolder, dataFolder, socketFolder } = this.#plan;
    this.#current = new SupervisedProcess(
      {
        command: ["/bin/sh", "-c", untilPipeCloses, "sh", join(programsFolder, program), ...args],
        folder: socketFolder,
        // Without a locale, the server refuses to start on macOS.
        environment: { LC_ALL: "C", [runIdVariable]: this.#runId },
        holdsPipe: true,
        // After SIGTERM the server would wait for every client, such as an open psql.
        stopSignal: "SIGINT",
        restart,
      },
      {
        onStarting: () => removeStaleLock(dataFolder),
        onStarted: onChanged,
        onLine: (stream, line) => {
          if (stream === "stdout") return;
          this.#lastLines = [...this.#lastLines, line].slice(-retainedLines);
          const shown = this.#hasStarted ? shownPartOf(line) : undefined;
          if (shown !== undefined) output.line({ name, stream }, shown);
        },
        onEnded: (how, restartInMs) => {
          if (this.#hasStarted && restartInMs !== undefined) {
            output.event("warn", restartMessage(name, how, restartInMs));
          }
          onChanged();
        },
      },
    );
    this.#current.start();
    return this.#current;
  }

  async #waitUntil(signal: AbortSignal, isDone: () => boolean): Promise<void> {
    const deadlineMs = performance.now() + stepTimeoutMs;
    while (!isDone()) {
      if (performance.now() > deadlineMs) throw this.#failure(`took more than ${stepTimeoutMs} ms`);
      await delay(pollMs);
      throwIfStopped(signal);
    }
  }

  #failure(how: string): LocalError {
    const text = `PostgreSQL did not start in "${this.#plan.dataFolder}": it ${how}`;
    const remedy = ["Its last lines say why:", ...new Set(this.#lastLines)].join("\n  ");
    return new LocalError("DATABASE_FAILED", [{ text, remedy }]);
  }
}

/**
 * An entry of the server's log begins with its SQLSTATE and its severity. Errors about data (class
 * 22) and about syntax quote their input, which may be a payload and may go on in further lines.
 * So does an unknown column, which is what JSON in double quotes becomes.
 */
function shownPartOf(line: string): string | undefined {
  const [, sqlState = "", entry] = /^(\w{5}) ((?:WARNING|ERROR|FATAL|PANIC):.*)/.exec(line) ?? [];
  return /^(22|42601|42703)/.test(sqlState) ? entry?.replace(/".*/, "…") : entry;
}

function lockFileOf(dataFolder: string): string {
  return join(dataFolder, "postmaster.pid");
}

/** `pg_ctl` waits for the same line. Source: src/include/utils/pidfile.h of PostgreSQL. */
function readLock(dataFolder: string): { pid: number; isReady: boolean } | undefined {
  try {
    const lines = readFileSync(lockFileOf(dataFolder), "utf8").split("\n");
    return { pid: Math.abs(Number(lines[0])), isReady: lines[7]?.trim() === "ready" };
  } catch {
    return undefined;
  }
}

/**
 * A server that was killed leaves its lock file behind. The next one refuses to start if any
 * process of this user has that pid, as may happen after a reboot.
 */
function removeStaleLock(dataFolder: string): void {
  const lock = readLock(dataFolder);
  if (lock === undefined || process.platform !== "linux" || isPostgres(lock.pid)) return;
  rmSync(lockFileOf(dataFolder), { force: true });
}

function isPostgres(pid: number): boolean {
  try {
    const program = readFileSync(`/proc/${pid}/comm`, "utf8").trim();
    return ["postgres", "postmaster"].includes(program) && processStartTime(pid) !== undefined;
  } catch {
    return false;
  }
}
