/** A queue under test: a producer, a worker, and the sidecars or the server between them. */
import { type ChildProcess, execFileSync, fork, spawn } from "node:child_process";
import { join } from "node:path";
import { apiVersion } from "../../../resources/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { PostgresServer } from "../../support/postgres-server.ts";
import { repository } from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";
import { askChild, nextMessage } from "../children.ts";
import { idleCpuTimeUs } from "../cpu-time.ts";
import { quantile } from "../quantile.ts";
import { Figures } from "../sessions/part.ts";
import { startSidecars } from "../sidecars.ts";
import { bullSystem } from "../work/bull.ts";
import type { Spawn } from "../work/system.ts";
import type { ClientName, ClientSetup } from "./clients.ts";
import type { Commands } from "./program.ts";
import { inRounds, type Plan, warmUpMs } from "./rounds.ts";

type Input<Name extends keyof Commands> = Parameters<Commands[Name]>[0];

const producerCommands = [
  "fill",
  "saturate",
  "trickle",
  "flood",
  "addSmall",
  "clear",
  "manage",
  "hold",
  "schedule",
  "commitAtRate",
  "commitToOthers",
];

const quiet: Spawn = (command, args) => spawn(command, args, { stdio: "ignore" });

interface Parts {
  readonly producer: ChildProcess;
  readonly worker: ChildProcess;
  /** Those of its sidecars, or of its Redis. */
  readonly pids: readonly number[];
  readonly database: PostgresServer | undefined;
  /** Where the two programs connect to. */
  readonly addresses: { readonly producer: string; readonly worker: string };
}

export class QueueSystem {
  readonly name: string;
  readonly #parts: Parts;

  constructor(name: string, parts: Parts) {
    this.name = name;
    this.#parts = parts;
  }

  /** The CPU time so far of all its processes, and of the database among them. */
  get cpuUs(): { readonly all: number; readonly database: number } {
    const { producer, worker, pids, database: server } = this.#parts;
    const database = 1_000 * (server?.cpuMs() ?? 0);
    const others = idleCpuTimeUs([producer.pid ?? 0, worker.pid ?? 0, ...pids]);
    return { all: database + others, database };
  }

  get pids(): readonly number[] {
    return this.#parts.pids;
  }

  get addresses(): Parts["addresses"] {
    return this.#parts.addresses;
  }

  /** It is empty for a system without PostgreSQL. */
  get databaseUri(): string {
    return this.#parts.database?.uriOf() ?? "";
  }

  ask<Name extends keyof Commands>(name: Name, input: Input<Name>) {
    const program = this.#parts[producerCommands.includes(name) ? "producer" : "worker"];
    return askChild<Awaited<ReturnType<Commands[Name]>>>(program, { name, input }, this.name);
  }

  /** The plans of the rivals depend on statistics. */
  analyze(): Promise<void> {
    return this.query("vacuum analyze");
  }

  /** It does nothing in a system without PostgreSQL. */
  async query(statement: string): Promise<void> {
    await this.#parts.database?.poolOf().query(statement);
  }

  async measureRate<Name extends "fill" | "drain">(
    figures: Figures,
    title: string,
    name: Name,
    input: Input<Name>,
  ): Promise<void> {
    const before = this.cpuUs;
    figures.add(title, this.name, "jobs/s", await this.ask(name, input));
    const { all, database } = this.cpuUs;
    figures.add(`${title}, CPU`, this.name, "µs/job", (all - before.all) / input.count);
    if (this.#parts.database === undefined) return;
    const databaseUs = (database - before.database) / input.count;
    figures.add(`${title}, CPU in the database`, this.name, "µs/job", databaseUs);
  }

  /** Measures the time from the call of an add to the start of its job. A worker must run. */
  async measureWaits(figures: Figures, title: string, input: Input<"trickle">): Promise<void> {
    const beforeUs = this.cpuUs.all;
    const { length: count } = await this.ask("trickle", input);
    const waitsMs = await this.ask("takeWaits", { count });
    figures.add(`${title}, p50`, this.name, "ms", quantile(waitsMs, 0.5));
    figures.add(`${title}, p99`, this.name, "ms", quantile(waitsMs, 0.99));
    figures.add(`${title}, CPU`, this.name, "µs/job", (this.cpuUs.all - beforeUs) / count);
  }
}

/**
 * Warms all systems up at once, and then measures their pickup latency in turn. The rate should
 * fill at most half of the cores. Their workers must run.
 */
export async function measurePickup(
  plan: Plan,
  figures: Figures,
  perSecond: number,
  cases: readonly { system: QueueSystem; title: string; queues?: number }[],
): Promise<void> {
  type Case = (typeof cases)[number];
  const measure = ({ system, title, queues = 1 }: Case, own: Figures, durationMs: number) =>
    system.measureWaits(own, title, { perSecond, durationMs, queues });
  await Promise.all(cases.map((it) => measure(it, new Figures(), warmUpMs(plan))));
  await inRounds({ ...plan, warmRounds: 0 }, figures, cases, (it, own) =>
    measure(it, own, plan.share * 4_000),
  );
}

/** Starts BullMQ on one Redis without a replica, or another rival on a PostgreSQL of its own. */
export async function startRival(stack: AsyncDisposableStack, name: ClientName, queueCount = 1) {
  const redis = name === "bullmq" ? await bullSystem.prepare(quiet) : undefined;
  stack.defer(() => redis?.close());
  const database = redis ? undefined : await startDatabase(stack);
  const address = database?.uriOf() ?? `redis://127.0.0.1:${redis?.setup.port}`;
  const start = () => startProgram(stack, name, { address, queues: queueNames(queueCount) });
  const producer = await start();
  const worker = await start();
  const addresses = { producer: address, worker: address };
  return new QueueSystem(name, { producer, worker, database, pids: redis?.pids ?? [], addresses });
}

/** Starts this checkout, and that of `BEFORE`. */
export async function startSpillways(
  stack: AsyncDisposableStack,
  store: "Memory" | "Postgres",
  { queueCount = 1, isOursLast = false } = {},
): Promise<QueueSystem[]> {
  const checkouts = Object.entries({ spillway: repository, before: process.env["BEFORE"] });
  const queues = Object.fromEntries(queueNames(queueCount).map((name) => [name, {}]));
  const systems: QueueSystem[] = [];
  for (const [name, checkout] of isOursLast ? checkouts.toReversed() : checkouts) {
    if (checkout) systems.push(await startSpillway(stack, { name, store, queues, checkout }));
  }
  return systems;
}

interface QueuePlan {
  /** Further fields of the Demand, and those that it has only in memory. */
  readonly spec?: Json;
  readonly memorySpec?: Json;
  /** The Demand selects the worker's pod too. */
  readonly workerAdds?: true;
}

interface SpillwayPlan {
  readonly name: string;
  readonly store: "Memory" | "Postgres";
  /** The first is `queue-0`. */
  readonly queues: Readonly<Record<string, QueuePlan>>;
  /** The `concurrency` of each Capability. @default 64 */
  readonly slots?: number;
  /** @default this one */
  readonly checkout?: string;
  /** Its sidecars have the memory limit of a pod. @default true */
  readonly hasDefaultLimit?: boolean;
}

/**
 * Starts two pods of the Demands, and a worker's. The producer is at the pod that is not the
 * primary of the first Demand.
 */
export async function startSpillway(stack: AsyncDisposableStack, plan: SpillwayPlan) {
  const { name, store, checkout = repository } = plan;
  const queues = Object.keys(plan.queues);
  const database = store === "Postgres" ? await startDatabase(stack) : undefined;
  const schema = [join(checkout, "dist/cli/main.js"), "postgres", "schema"];
  await database?.run("postgres", String(execFileSync(process.execPath, schema)));
  const sidecars = await startSidecars(quiet, {
    programs: ["worker", "web-a", "web-b"],
    manifests: queues.flatMap((it) => manifestsOf(it, plan)),
    postgresUri: database?.uriOf(),
    hasDefaultLimit: plan.hasDefaultLimit ?? true,
    checkout,
  });
  stack.defer(() => sidecars.close());
  const [workers = ""] = sidecars.socketPaths;
  const start = (address: string) => startProgram(stack, "spillway", { address, queues, checkout });
  const producers = await eventually(() => otherThanPrimary(sidecars.socketPaths));
  const programs = { producer: await start(producers), worker: await start(workers) };
  const addresses = { producer: producers, worker: workers };
  return new QueueSystem(name, { ...programs, database, pids: sidecars.pids, addresses });
}

function queueNames(length: number): string[] {
  return Array.from({ length }, (_, index) => `queue-${index}`);
}

function manifestsOf(name: string, { store, queues, slots = 64 }: SpillwayPlan): Json[] {
  const { spec: own, memorySpec, workerAdds } = queues[name] ?? {};
  const producers = ["web-a", "web-b", ...(workerAdds ? ["worker"] : [])];
  const manifest = (kind: string, values: readonly string[], spec: Json) => {
    const selector = { matchExpressions: [{ key: "app", operator: "In", values }] };
    const contract = { json: name };
    return { apiVersion, kind, metadata: { name }, spec: { contract, selector, ...spec } };
  };
  return [
    manifest("Demand", producers, { store, ...own, ...(store === "Memory" && memorySpec) }),
    manifest("Capability", ["worker"], { concurrency: slots }),
  ];
}

async function otherThanPrimary(socketPaths: readonly string[]): Promise<string | undefined> {
  for (const socketPath of socketPaths) {
    const { text } = await socketCall(socketPath, { path: "/v1/demands/queue-0" });
    const { role, isRedundant } = JSON.parse(text).replication ?? {};
    if (role === "primary" && isRedundant) return socketPaths.findLast((it) => it !== socketPath);
  }
  return undefined;
}

/** It has the default settings, so its commits are flushed. */
async function startDatabase(stack: AsyncDisposableStack): Promise<PostgresServer> {
  return stack.adopt(await PostgresServer.start({}), (it) => it.remove());
}

async function startProgram(stack: AsyncDisposableStack, name: ClientName, setup: ClientSetup) {
  // Some floods fail their jobs, and all are cancelled while they run.
  const execArgv = ["ATTEMPT_FAILED", "RESULT_LOST"].map((it) => `--disable-warning=${it}`);
  const program = join(import.meta.dirname, "program.ts");
  const child = fork(program, [name, JSON.stringify(setup)], { execArgv });
  stack.defer(() => void child.kill("SIGKILL"));
  await nextMessage(child, name);
  return child;
}
