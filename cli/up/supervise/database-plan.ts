/** Plans the PostgreSQL that `up` starts if a Demand needs a database and apps.yaml names none. */
import { execFileSync } from "node:child_process";
import { existsSync, globSync, readFileSync, realpathSync } from "node:fs";
import { delimiter, dirname, isAbsolute, join } from "node:path";
import { oldestServer } from "../../../sidecar/work/postgres/index.ts";
import type { LocatedApp } from "../load/apps-file.ts";
import { LocalError } from "../local-error.ts";
import { socketPathIn } from "../state/socket-path.ts";
import type { RunFolders } from "../state/state-folder.ts";

export interface DatabasePlan {
  /** The folder of `initdb` and `postgres`. */
  readonly programsFolder: string;
  /** It outlives the run, and does not exist before the first one. */
  readonly dataFolder: string;
  /** The state folder, which only this user can open. */
  readonly socketFolder: string;
  readonly uri: string;
  /** The file in which the sidecars find `uri`. */
  readonly uriFile: string;
}

export interface DatabaseHost {
  /** The folders that may have `initdb`, the preferred one first. */
  readonly searchFolders: readonly string[];
  readonly isRoot: boolean;
}

interface Installation {
  readonly folder: string;
  readonly majorVersion: number;
}

/** The server opens no port. The number is only a part of the name of its socket. */
export const databasePort = 5432;

export const databaseUser = "postgres";

const versionTimeoutMs = 10_000;

const nameDatabase =
  "write the address of a database into a file, and name that in apps.yaml: " +
  "`postgres: { uriFile: db.uri }`.";

/**
 * Debian and Ubuntu do not put the programs of the server into PATH. An empty or relative entry of
 * PATH is skipped, because it would run a file of the working folder, which may be another user's.
 */
export function databaseHost(searchPath: string): DatabaseHost {
  const ofDebian = globSync("/usr/lib/postgresql/*/bin").toSorted().toReversed();
  return {
    searchFolders: [...searchPath.split(delimiter).filter(isAbsolute), ...ofDebian],
    isRoot: process.getuid?.() === 0,
  };
}

/** @throws {LocalError} `DATABASE_FAILED`, `SOCKET_PATH_TOO_LONG`. */
export function planDatabase(
  { stateFolder, persistentFolder = stateFolder }: Omit<RunFolders, "memoryFolder">,
  { searchFolders, isRoot }: DatabaseHost,
): DatabasePlan {
  if (isRoot) throw refusal("it does not run as root", "Run spillway up as another user");
  socketPathIn(stateFolder, `.s.PGSQL.${databasePort}`);
  const dataFolder = join(persistentFolder, "postgres");
  const installed = searchFolders.flatMap((folder) => installationIn(folder) ?? []);
  // With a host before the path, some drivers would ignore the parameter and connect by TCP.
  const host = encodeURIComponent(stateFolder).replaceAll("%2F", "/");
  return {
    programsFolder: choose(installed, dataFolder).folder,
    dataFolder,
    socketFolder: stateFolder,
    uri: `postgresql:///postgres?host=${host}&port=${databasePort}&user=${databaseUser}`,
    uriFile: join(stateFolder, "postgres.uri"),
  };
}

/** A server can only read the data of its own major version. */
function choose(installed: readonly Installation[], dataFolder: string): Installation {
  const versionFile = join(dataFolder, "PG_VERSION");
  const stored = existsSync(versionFile) ? Number(readFileSync(versionFile, "utf8")) : undefined;
  const chosen = installed.find(({ majorVersion }) =>
    stored === undefined ? majorVersion >= oldestServer : majorVersion === stored,
  );
  if (chosen !== undefined) return chosen;
  const versions = [...new Set(installed.map(({ majorVersion }) => majorVersion))];
  const found = `(installed: ${versions.join(", ") || "none"})`;
  if (stored === undefined) {
    const why = `it needs version ${oldestServer} or later ${found}`;
    throw refusal(why, `Install it with ${installCommand()}`);
  }
  throw refusal(
    `the data in "${dataFolder}" needs version ${stored} ${found}`,
    `Install that with ${installCommand(stored)}, or move the folder away to begin without its data`,
  );
}

/** Packages that have only the clients may have an `initdb` too, so this asks the server. */
function installationIn(searchFolder: string): Installation | undefined {
  try {
    const folder = dirname(realpathSync(join(searchFolder, "initdb")));
    const options = { encoding: "utf8", stdio: "pipe", timeout: versionTimeoutMs } as const;
    const printed = execFileSync(join(folder, "postgres"), ["--version"], options);
    const version = /\(PostgreSQL\) (\d+)/.exec(printed)?.[1];
    return version === undefined ? undefined : { folder, majorVersion: Number(version) };
  } catch {
    return undefined;
  }
}

function installCommand(version?: number): string {
  if (process.platform === "darwin") {
    const formula = `postgresql@${version ?? 17}`;
    return `\`brew install ${formula} && brew link ${formula}\``;
  }
  return `\`sudo apt install postgresql${version === undefined ? "" : `-${version}`}\``;
}

function refusal(why: string, remedy: string): LocalError {
  const text = `PostgreSQL cannot be started for the Demands with \`store: Postgres\`: ${why}`;
  return new LocalError("DATABASE_FAILED", [{ text, remedy: `${remedy}. Or ${nameDatabase}` }]);
}

/** A job that a program adds in a transaction of another database reaches no sidecar. */
export function otherDatabaseWarning(
  { uri }: Pick<DatabasePlan, "uri">,
  apps: readonly Pick<LocatedApp, "app">[],
  shellEnvironment: Readonly<Record<string, string | undefined>>,
): string | undefined {
  const names = apps
    .filter(
      ({ app }) => ({ DATABASE_URL: uri, ...shellEnvironment, ...app.env }).DATABASE_URL !== uri,
    )
    .map(({ app }) => app.name);
  if (names.length === 0) return undefined;
  return (
    `DATABASE_URL is already set for ${names.join(", ")}, and the queues are in another database, ` +
    `which spillway up starts. To add jobs in your own transactions, ${nameDatabase}`
  );
}
