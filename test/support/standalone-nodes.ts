/** Nodes of `spillway run` on loopback, in one folder. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { stringify } from "yaml";
import { makeCertificates } from "../../cli/commands/certs-command.ts";
import { apiVersion } from "../../resources/index.ts";
import { eventually } from "./eventually.ts";
import { reservePort } from "./ports.ts";
import { repository } from "./running-folder.ts";
import { temporaryFolder } from "./temporary-folder.ts";

export const command = join(repository, "dist/cli/main.js");
export const members = ["r1", "r2", "r3"];

export interface NodeProcess {
  readonly child: ChildProcess;
  /** Both of its output streams. */
  readonly output: () => string;
  readonly exited: Promise<number | null>;
}

export class StandaloneNodes {
  readonly folder = temporaryFolder();
  readonly ports = new Map<string, number>();
  /** The Node that `start` uses. */
  runtime = process.execPath;
  readonly #running = new Map<string, NodeProcess>();

  /** Makes the certificates and files of relief nodes, and the service certificate `web`. */
  static async create(names = members, spec: object = {}): Promise<StandaloneNodes> {
    const nodes = new StandaloneNodes();
    mkdirSync(nodes.path("node_modules"));
    symlinkSync(repository, nodes.path("node_modules/spillway"));
    await makeCertificates(nodes.folder, names, { days: 365 }, Date.now());
    await makeCertificates(nodes.folder, ["web"], { days: 365, service: true }, Date.now());
    for (const name of names) nodes.ports.set(name, await reservePort());
    for (const name of names) nodes.writeNode(name);
    nodes.writeTier(spec);
    onTestFinished(() => names.forEach((name) => nodes.wipe(name)));
    return nodes;
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  writeTier(spec: object): void {
    const front = { selector: { matchLabels: { app: "web" } } };
    const tier = { apiVersion, kind: "SessionTier", metadata: { name: "logins" } };
    writeFileSync(
      this.path("tier.yaml"),
      stringify({ ...tier, spec: { front, relief: {}, ...spec } }),
    );
  }

  writeNode(name: string, fields: object = {}): void {
    const node = {
      name,
      roles: ["relief"],
      credentials: { certificateFile: `${name}.pem`, privateKeyFile: `${name}.key` },
      listen: `127.0.0.1:${this.ports.get(name) ?? 0}`,
      peers: [...this.ports.values()].map((port) => `127.0.0.1:${port}`),
      folder: name,
    };
    writeFileSync(this.path(`${name}.yaml`), stringify({ ...node, ...fields }));
  }

  /** Runs Node in the folder until the test ends. */
  spawn(...args: string[]): NodeProcess {
    return this.#spawn(process.execPath, args);
  }

  #spawn(runtime: string, args: readonly string[]): NodeProcess {
    const child = spawn(runtime, args, { cwd: this.folder });
    const exited = once(child, "close").then(([code]) => code as number | null);
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (it) => (output += it));
    onTestFinished(async () => {
      child.kill("SIGKILL");
      await exited;
    });
    return { child, exited, output: () => output };
  }

  /** Runs a command of `spillway` to its end. */
  async cli(
    commandLine: string,
  ): Promise<{ readonly code: number | null; readonly output: string }> {
    const { exited, output } = this.spawn(command, ...commandLine.split(" "));
    return { code: await exited, output: output() };
  }

  /** @param program The arguments before the node's file. */
  async start(names: readonly string[], program = [command, "run"]): Promise<void> {
    for (const name of names) {
      this.#running.set(name, this.#spawn(this.runtime, [...program, `${name}.yaml`]));
    }
    for (const name of names) await waitForOutput(this.node(name), '"started"');
  }

  async startRing(program?: string[]): Promise<void> {
    await this.start(members, program);
    expect(await this.cli(`ring init r1.yaml ${members.join(" ")}`)).toMatchObject({ code: 0 });
  }

  node(name: string): NodeProcess {
    return this.#running.get(name) ?? expect.unreachable(`${name} was not started`);
  }

  /** @returns the exit codes. */
  stop(names: readonly string[], signal: NodeJS.Signals = "SIGKILL"): Promise<(number | null)[]> {
    for (const name of names) this.node(name).child.kill(signal);
    return Promise.all(names.map((name) => this.node(name).exited));
  }

  /** Deletes all that a node has stored. */
  wipe(name: string): void {
    removeNodeFolder(this.path(name));
  }
}

/** Removes the folder of a node, and the folder in memory that it links to. */
export function removeNodeFolder(folder: string): void {
  try {
    rmSync(readlinkSync(join(folder, "tables")), { recursive: true, force: true });
  } catch {
    // The node has never started.
  }
  rmSync(folder, { recursive: true, force: true });
}

export async function waitForOutput({ output }: NodeProcess, text: string): Promise<void> {
  await eventually(() => expect(output()).toContain(text) ?? true);
}
