/**
 * Sidecars of `spillway run` on loopback, whose Demands are in PostgreSQL. Tortures and benchmarks
 * use them too. A node whose name begins with `worker` has the Capabilities, any other the Demands.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { stringify } from "yaml";
import { makeCertificates } from "../../../cli/commands/certs-command.ts";
import { apiVersion } from "../../../resources/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { reservePort } from "../../support/ports.ts";
import { repository, runCli } from "../../support/running-folder.ts";

export interface PostgresNodesPlan {
  /** The address of each node's database. Workers need none. */
  readonly nodes: Readonly<Record<string, string | undefined>>;
  /** Each Demand's spec, beyond a JSON contract and its store. It has a Capability too. */
  readonly demands: Readonly<Record<string, Json>>;
  readonly concurrency: number;
  /** The producers have the Capabilities, in place of the workers. */
  readonly producersWork?: true;
  /** Further files of the folder. */
  readonly files?: Readonly<Record<string, string>>;
}

interface Running {
  readonly child: ChildProcess;
  readonly exited: Promise<unknown>;
}

export class PostgresNodes {
  readonly folder = mkdtempSync(join(tmpdir(), "sw-"));
  /** The nodes that have the Demands. */
  readonly producers: readonly string[];
  /** What all nodes have logged. */
  log = "";
  readonly #running = new Map<string, Running>();

  private constructor(names: readonly string[]) {
    this.producers = names.filter((name) => !name.startsWith("worker"));
  }

  /** Writes the folder, and starts all nodes. */
  static async start(plan: PostgresNodesPlan): Promise<PostgresNodes> {
    const names = Object.keys(plan.nodes);
    const nodes = new PostgresNodes(names);
    await makeCertificates(nodes.folder, names, { days: 1 }, Date.now());
    const addresses = await Promise.all(names.map(async () => `127.0.0.1:${await reservePort()}`));
    const files = { "manifests.yaml": manifestsOf(plan), ...plan.files };
    for (const [name, content] of Object.entries(files)) nodes.writeFile(name, content);
    for (const [index, name] of names.entries()) {
      const uri = plan.nodes[name];
      if (uri !== undefined) nodes.writeFile(`${name}.uri`, uri);
      const node = {
        name,
        roles: ["sidecar"],
        labels: { app: nodes.producers.includes(name) ? "web" : "worker" },
        credentials: { certificateFile: `${name}.pem`, privateKeyFile: `${name}.key` },
        listen: addresses[index],
        peers: addresses,
        folder: name,
        postgres: { uriFile: `${name}.uri` },
      };
      nodes.writeFile(`${name}.yaml`, stringify(node));
    }
    await Promise.all(names.map((name) => nodes.run(name)));
    return nodes;
  }

  writeFile(name: string, content: string): void {
    writeFileSync(join(this.folder, name), content);
  }

  socketOf(name: string): string {
    return join(this.folder, name, "app.sock");
  }

  pidOf(name: string): number {
    return this.#running.get(name)?.child.pid ?? 0;
  }

  /** Starts a node, and waits until it serves. */
  async run(name: string): Promise<void> {
    const args = [join(repository, "dist/cli/main.js"), "run", `${name}.yaml`];
    const env = { NODE_COMPILE_CACHE: join(this.folder, "cache"), ...process.env };
    const child = spawn(process.execPath, args, { cwd: this.folder, env });
    this.#running.set(name, { child, exited: once(child, "close") });
    let own = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (data) => {
        own += String(data);
        this.log += String(data).replaceAll(/^(?=.)/gm, `${name} `);
      });
    }
    await eventually(() => own.includes('"started"') || child.exitCode !== null);
    if (child.exitCode !== null) throw new Error(`${name} ended at its start:\n${own}`);
  }

  /** The most resident memory that a node has had. Only Linux has it. */
  peakBytesOf(name: string): number {
    const status = readFileSync(`/proc/${this.#running.get(name)?.child.pid}/status`, "utf8");
    return 1_024 * Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]);
  }

  signal(name: string, signal: NodeJS.Signals): void {
    this.#running.get(name)?.child.kill(signal);
  }

  /** Signals a node, and waits for its end. */
  async stop(name: string, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    this.signal(name, signal);
    await this.#running.get(name)?.exited;
  }

  /** Calls the HTTP API. @param route such as `GET /v1/demands`. @returns the body. */
  async call(name: string, route: string, body?: Json, headers = {}): Promise<Json> {
    const [method, path] = route.split(" ");
    const type = body === undefined ? {} : { "content-type": "application/json" };
    const options = { method, path, headers: { ...type, ...headers }, agent: false };
    const sent = request({ socketPath: this.socketOf(name), ...options });
    const [response] = await once(sent.end(JSON.stringify(body)), "response");
    return JSON.parse((await text(response)) || "{}");
  }

  /** The problems with this code that `spillway status` reports at a node. Undefined for none. */
  problemAt(name: string, code: string): string | undefined {
    const { stdout } = runCli(["status", join(this.folder, `${name}.yaml`), "--json"]);
    const { problems, problemCodes } = JSON.parse(stdout);
    return (
      problems.filter((_: string, at: number) => problemCodes[at] === code).join("\n") || undefined
    );
  }

  /** Waits until one of these nodes is the primary. @returns its name. */
  primaryOf(demand: string, among = this.producers): Promise<string> {
    const find = async (): Promise<string | undefined> => {
      const views = await Promise.all(
        among.map((it) => this.call(it, `GET /v1/demands/${demand}`)),
      );
      return among[views.findIndex(({ replication }) => replication?.role === "primary")];
    };
    return eventually(find, { what: `a primary of ${demand}`, intervalMs: 100 });
  }

  /** Kills all nodes, and deletes the folder. */
  async remove(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((name) => this.stop(name)));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

function manifestsOf({ demands, concurrency, producersWork }: PostgresNodesPlan): string {
  const documents = Object.entries(demands).flatMap(([name, spec]) => {
    const manifest = (kind: string, app: string, own: Json) => ({
      apiVersion,
      kind,
      metadata: { name },
      spec: {
        contract: spec.contract ?? { json: name },
        selector: { matchLabels: { app } },
        ...own,
      },
    });
    return [
      manifest("Demand", "web", { store: "Postgres", ...spec }),
      manifest("Capability", producersWork ? "web" : "worker", { concurrency }),
    ];
  });
  return documents.map((it) => stringify(it)).join("---\n");
}
