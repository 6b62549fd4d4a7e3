/**
 * Prints what an application can see of its sidecar as one line of JSON, and exits. With `stay`, it
 * runs until SIGTERM.
 */
import { readFileSync, statfsSync, statSync, writeFileSync } from "node:fs";
import { call, socketPath } from "./call.ts";

/** What it tells. */
export interface Facts {
  readonly user: number;
  readonly groups: readonly number[];
  readonly socket: { readonly path: string; readonly mode: string; readonly status: number };
  readonly shm: {
    /** Of the folder that the sidecar made. */
    readonly mode: string;
    /** What the volume holds. */
    readonly sizeBytes: number;
    /** Whether a file in it belongs to the folder's group. */
    readonly sharesGroup: boolean;
  };
  /** Code of the error when it looks for what is the sidecar's alone. */
  readonly hidden: Readonly<Record<string, string>>;
  /** Statuses over the loopback port; absent without one. */
  readonly port?: { readonly withToken: number; readonly withoutToken: number };
}

const folder = "/dev/shm/spillway";

function modeOf(path: string): string {
  return (statSync(path).mode & 0o7777).toString(8);
}

/** @returns the status once the sidecar is configured. */
async function statusOfSidecar(): Promise<number> {
  for (let tries = 0; ; tries += 1) {
    const { status } = await call({ path: "/v1/demands" });
    if (status !== 503 || tries === 1_000) return status;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

function shmFacts(): Facts["shm"] {
  const { bsize, blocks } = statfsSync("/dev/shm");
  const file = `${folder}/${String(process.getuid?.())}-${process.env["HOSTNAME"] ?? ""}`;
  writeFileSync(file, "written by the application");
  const sharesGroup = statSync(file).gid === statSync(folder).gid;
  return { mode: modeOf(folder), sizeBytes: bsize * blocks, sharesGroup };
}

function errorOf(path: string): string {
  try {
    statSync(path);
    return "it is there";
  } catch (error) {
    return (error as { code?: string }).code ?? String(error);
  }
}

async function portFacts(port: number): Promise<NonNullable<Facts["port"]>> {
  const token = readFileSync("/run/spillway/token", "utf8").trim();
  const headers = { authorization: `Bearer ${token}` };
  const withToken = await call({ path: "/v1/demands", port, headers });
  const withoutToken = await call({ path: "/v1/demands", port });
  return { withToken: withToken.status, withoutToken: withoutToken.status };
}

const status = await statusOfSidecar();
const port = process.env["HTTP_PORT"];
const facts: Facts = {
  user: process.getuid?.() ?? -1,
  groups: process.getgroups?.() ?? [],
  socket: { path: socketPath, mode: modeOf(socketPath), status },
  shm: shmFacts(),
  hidden: {
    state: errorOf("/var/lib/spillway/incarnation"),
    token: errorOf("/var/run/secrets/spillway.dev/token"),
  },
  ...(port === undefined ? {} : { port: await portFacts(Number(port)) }),
};
process.stdout.write(`${JSON.stringify(facts)}\n`);
if (process.argv.includes("stay")) {
  const stay = setInterval(() => undefined, 60_000);
  process.once("SIGTERM", () => clearInterval(stay));
}
