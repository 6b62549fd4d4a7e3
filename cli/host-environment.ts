import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, relative } from "node:path";
import type { StateRoots } from "./up/index.ts";

/** The values that the command reads from its process, once at the start, and passes down. */
export interface HostEnvironment {
  readonly environment: { readonly PATH: string; readonly HOME: string };
  /** All variables. Only the programs of `up` get them. */
  readonly shellEnvironment: ProcessView["env"];
  readonly stateRoots: StateRoots;
  /** Whether to use colours on standard output. */
  readonly colour: boolean;
  /** Whether standard output is a terminal, so that a person is watching. */
  readonly isTerminal: boolean;
  /** How the user invokes this command from the current folder. */
  readonly ownCommand: string;
}

/** The parts of `process` that the command reads. */
export interface ProcessView {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly argv: readonly string[];
  readonly cwd: string;
  readonly isTerminal: boolean;
}

/** The tmpfs of Linux. Other systems have none. */
const memoryFolder = "/dev/shm";

/**
 * Reads PATH, HOME, XDG_RUNTIME_DIR, XDG_STATE_HOME and NO_COLOR (https://no-color.org). If the
 * output is not a terminal, it gets the same lines without colours. Only `--json` selects JSON.
 */
export function readHostEnvironment({ env, argv, cwd, isTerminal }: ProcessView): HostEnvironment {
  // The XDG Base Directory Specification says to ignore relative paths.
  const folderIn = (name: string) => (env[name]?.startsWith("/") === true ? env[name] : undefined);
  const runtimeFolder = folderIn("XDG_RUNTIME_DIR");
  const HOME = env["HOME"] ?? "/";
  return {
    environment: { PATH: env["PATH"] ?? "/usr/bin:/bin", HOME },
    shellEnvironment: env,
    stateRoots: {
      ...(runtimeFolder === undefined ? {} : { runtimeFolder }),
      temporaryFolder: tmpdir(),
      ...(existsSync(memoryFolder) ? { memoryFolder } : {}),
      persistentFolder: folderIn("XDG_STATE_HOME") ?? `${HOME}/.local/state`,
    },
    colour: isTerminal && (env["NO_COLOR"] ?? "") === "",
    isTerminal,
    ownCommand: ownCommand(argv[1] ?? "", cwd),
  };
}

/** The compiled entry point, relative to the package's folder. */
const ownScript = "dist/cli/main.js";

/**
 * Without `--no`, npx would download a stranger's package in a folder that lacks ours. Without
 * `--`, it would take `--help` and `--version` for its own.
 */
const throughNpx = "npx --no -- spillway";

/**
 * An installed command is invoked by its name. In the package's own folder, or where the package is
 * a dependency, npx finds it and the Node that it needs. Any other script is invoked by its path.
 */
function ownCommand(script: string, cwd: string): string {
  if (basename(script) === "spillway") {
    return dirname(script).endsWith("node_modules/.bin") ? throughNpx : "spillway";
  }
  const relativePath = relative(cwd, script);
  if (relativePath === ownScript) return throughNpx;
  return `node ${relativePath.startsWith("..") ? script : relativePath}`;
}
