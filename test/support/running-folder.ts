/**
 * Runs the compiled `spillway up` on a copy of an example, as a user would. The copy is inside the
 * repository, so that its programs can import the package by name. It has its own ports, so that
 * several tests can run at once.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { eventually } from "./eventually.ts";
import { reservePort } from "./ports.ts";
import { assertMayRunRelief } from "./relief-guard.ts";

/** Root of the repository. */
export const repository = fileURLToPath(new URL("../..", import.meta.url));

const cli = join(repository, "dist/cli/main.js");

/** A program of `spillway status --json`. */
export interface StatusProgram {
  readonly name: string;
  readonly replica: number;
  readonly pid: number | null;
  readonly port?: number;
  readonly sidecar: {
    readonly pid: number | null;
    readonly socketPath: string;
    readonly adminUrl: string;
    readonly opsSocketPath: string;
  };
}

/** What `spillway status --json` prints, as far as tests look at it. */
export interface FolderStatus {
  readonly programs: readonly StatusProgram[];
  readonly demands: readonly {
    readonly name: string;
    readonly counts: Readonly<Record<string, number>>;
    readonly workers: readonly { readonly id: string }[];
  }[];
  readonly problems: readonly string[];
  readonly problemCodes: readonly string[];
}

/** A running `spillway up`. */
export interface RunningFolder {
  readonly folder: string;
  readonly port: number;
  readonly up: ChildProcess;
  /** Everything it printed so far. */
  output(): string;
  status(): FolderStatus;
  /** Sends the signal and waits for the end of `up`. @returns its exit code, null after a kill. */
  end(signal: NodeJS.Signals): Promise<number | null>;
  /** Ends what still runs and removes the copy. Extra calls are harmless. */
  remove(): Promise<void>;
}

/** Copies an example, and reserves a port for it. @returns folder and first port. */
export async function copyExample(name: string): Promise<{ folder: string; port: number }> {
  const parent = join(repository, "tmp");
  mkdirSync(parent, { recursive: true });
  const folder = mkdtempSync(join(parent, `${name}-`));
  cpSync(join(repository, "examples", name), folder, { recursive: true });
  const apps = join(folder, "apps.yaml");
  const port = await reservePort();
  const moved = readFileSync(apps, "utf8").replace(/port: \d+/, `port: ${String(port)}`);
  writeFileSync(apps, moved);
  return { folder, port };
}

/** Runs the CLI to its end. */
export function runCli(args: readonly string[], timeoutMs = 30_000) {
  const run = spawnSync(process.execPath, [cli, ...args], { encoding: "utf8", timeout: timeoutMs });
  return { code: run.status, stdout: run.stdout, stderr: run.stderr };
}

/** Starts `spillway up` on a folder and waits until its web program answers. */
export async function startFolder(
  folder: string,
  port: number,
  flags: readonly string[] = [],
): Promise<RunningFolder> {
  // As npx does, it takes the package that is installed in the folder.
  const installed = join(folder, "node_modules/spillway-cli/dist/cli/main.js");
  const up = spawn(
    process.execPath,
    [existsSync(installed) ? installed : cli, "up", folder, ...flags],
    {
      cwd: repository,
      // Programs would inherit these from Vitest, and frameworks then behave differently.
      env: { ...process.env, NODE_ENV: undefined, TEST: undefined, VITEST: undefined },
      stdio: ["ignore", "pipe", "pipe"],
    },
  );
  const chunks: string[] = [];
  for (const stream of [up.stdout, up.stderr]) {
    stream.setEncoding("utf8").on("data", (chunk: string) => chunks.push(chunk));
  }
  const exited = new Promise<number | null>((resolve) => up.once("exit", resolve));
  const running: RunningFolder = {
    folder,
    port,
    up,
    output: () => chunks.join(""),
    status: () => JSON.parse(runCli(["status", folder, "--json"]).stdout) as FolderStatus,
    end: async (signal) => {
      up.kill(signal);
      return exited;
    },
    remove: async () => {
      if (up.exitCode === null && up.signalCode === null) {
        up.kill("SIGTERM");
        await exited;
      }
      rmSync(folder, { recursive: true, force: true });
    },
  };
  try {
    await eventually(() => responds(up, port), { what: "the web program" });
    if (/\brelief-0\b/.test(running.output())) assertMayRunRelief();
  } catch (error) {
    await running.remove();
    throw new Error(`spillway up did not start:\n${running.output()}`, { cause: error });
  }
  return running;
}

async function responds(up: ChildProcess, port: number): Promise<boolean> {
  if (up.exitCode !== null) throw new Error(`up ended with ${String(up.exitCode)}`);
  const response = await fetch(`http://127.0.0.1:${String(port)}/`);
  await response.arrayBuffer();
  return response.ok;
}
