/** One process of an application, and its children. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { eventually } from "../support/eventually.ts";
import { reservePort } from "../support/ports.ts";

/** A running application. */
export interface Replica {
  readonly url: string;
  /** The end of what it has printed. */
  output(): string;
  close(): Promise<void>;
}

/** Runs a shell command in a folder, and waits until it responds at `$PORT`. */
export async function startReplica(
  command: string,
  cwd: string,
  env: Readonly<Record<string, string>>,
): Promise<Replica> {
  const port = String(await reservePort());
  const url = `http://127.0.0.1:${port}`;
  // The whole process group ends with the command, and with this process, which holds its input.
  const script = `(${command}; kill -KILL 0) & read -r _; kill -KILL 0`;
  const child = spawn("sh", ["-c", script], {
    cwd,
    env: { ...process.env, ...env, PORT: port },
    detached: true,
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream
      .setEncoding("utf8")
      .on("data", (text: string) => (output = (output + text).slice(-4_000)));
  }
  const exited = once(child, "exit");
  const isRunning = () => child.exitCode === null && child.signalCode === null;
  const close = async (): Promise<void> => {
    child.stdin.destroy();
    await exited;
  };
  try {
    const responds = async () => !isRunning() || (await (await fetch(`${url}/me`)).text());
    await eventually(responds, { what: "a first response", intervalMs: 200, timeoutMs: 180_000 });
    if (!isRunning()) throw new Error("it has exited");
  } catch (error) {
    await close();
    throw new Error(`${command} has not started:\n${output}`, { cause: error });
  }
  return { url, output: () => output, close };
}
