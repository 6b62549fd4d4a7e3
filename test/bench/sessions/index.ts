/**
 * Question: what does it cost that pods share their sessions: a write that two of three owners
 * have, the first read at another pod, and how soon does another pod know of a change? How much
 * memory do three owners take, and how soon does one that was away have everything again?
 * Method: the rows "SDK" and "HTTP" are a program with a real sidecar and three relief pods. It
 * writes sessions of 400 bytes, and reads ones that its pod has. The rows "embedded" are five nodes
 * that use a tier and three that keep it, each a process with mutual TLS, with the calls made
 * inside the node. Beside them run Redis with a replica, over TCP with TLS, asked `SET` and
 * `WAIT 1`, or `GET`, and a message's round trip on a peer lane. Rounds visit the systems in turn,
 * and the medians are reported. CPU time is that of the program and its sidecars or servers. All
 * processes share the machine.
 * Not asked: real networks, disks that are slow.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { askChild, nextMessage } from "../children.ts";
import { withCpuTime } from "../cpu-time.ts";
import { type BenchRow, type BenchRun, ratio, summarise } from "../report.ts";
import { makePems } from "../transport/bench-credentials.ts";
import { missingProgram } from "../work/server.ts";
import { type Load, type LoadFigures, measureLoad, type SessionClient } from "./load.ts";
import { Nodes } from "./nodes.ts";
import { measureReads } from "./reads.ts";
import { type RedisPair, startRedisPair } from "./redis.ts";
import { type SidecarClients, startSidecarClients } from "./through-sidecars.ts";

const laneScript = fileURLToPath(new URL("../transport/process.ts", import.meta.url));

/** `small` only shows that the benchmark runs. */
const plans = {
  small: { rounds: 3, durationMs: 300, changes: 30, sessions: 2_000, warmReads: 1_000 },
  real: { rounds: 9, durationMs: 1_000, changes: 500, sessions: 100_000, warmReads: 10_000 },
} as const;

const embedded = "spillway, embedded";
const ownRead = "read in the pod, 400 bytes";

/** The last one only makes load. */
const fronts = ["web-0", "web-1", "web-2", "web-3", "web-4"];
const reliefs = ["relief-0", "relief-1", "relief-2"];

/** Figures of single runs, by case and system. */
class Figures {
  readonly #rows = new Map<
    string,
    { readonly row: Pick<BenchRow, "case" | "system" | "unit">; readonly values: number[] }
  >();

  add(benchCase: string, system: string, unit: string, ...values: readonly number[]): void {
    const key = `${benchCase}|${system}`;
    const known = this.#rows.get(key) ?? { row: { case: benchCase, system, unit }, values: [] };
    known.values.push(...values);
    this.#rows.set(key, known);
  }

  get rows(): readonly BenchRow[] {
    const byCase = Map.groupBy(this.#rows.values(), ({ row }) => row.case);
    return [...byCase.values()].flat().map(({ row, values }) => summarise(row, values));
  }
}

type Plan = (typeof plans)[keyof typeof plans];

/** Runs the benchmark. */
export const runBench: BenchRun = async (size, progress) => {
  const plan = plans[size];
  const figures = new Figures();
  const nodes = new Nodes({ fronts, reliefs });
  const rivals = new Rivals();
  let program: SidecarClients | undefined;
  try {
    await nodes.prepare();
    await nodes.start([...reliefs, ...fronts]);
    await rivals.start(progress);
    program = await startSidecarClients((command, args) =>
      spawn(command, args, { stdio: "ignore" }),
    );
    const clients = {
      "spillway, SDK": program.sdk,
      "spillway, HTTP": program.http,
      ...rivals.clients,
    };
    // Sidecars run for days: their programs are compiled long since.
    await firstReads(nodes, { from: 2_000_000, count: plan.warmReads }, new Figures());
    for (let round = 0; round <= plan.rounds; round += 1) {
      progress(`round ${String(round)} of ${String(plan.rounds)}`);
      // The first one only warms up.
      const kept = round === 0 ? new Figures() : figures;
      // A program's first round is longer, because its sidecars have not been warmed up yet.
      await programCalls(clients, plan.durationMs * (round === 0 ? 3 : 1), kept);
      await embeddedWrites(nodes, rivals, plan, kept);
      await firstReads(nodes, { from: 1_000_000 + round * 200, count: 200 }, kept);
    }
    await changes(nodes, plan, figures);
    await room(nodes, plan, figures);
  } finally {
    nodes.close();
    rivals.close();
    await program?.close();
  }
  const reads = await measureReads(plan.rounds);
  figures.add(ownRead, "shared", "ns", ...reads.shared);
  figures.add(ownRead, "not shared", "ns", ...reads.unshared);
  const { rows } = figures;
  return { rows, ratios: ratiosOf(rows) };
};

/** What sessions are measured beside. */
class Rivals {
  #redis: RedisPair | undefined;
  #lane: ChildProcess | undefined;
  readonly #children: ChildProcess[] = [];

  async start(progress: (line: string) => void): Promise<void> {
    const pems = await makePems();
    const missing = missingProgram("redis-server");
    if (missing === undefined) {
      this.#redis = await startRedisPair((program, args) => this.#spawn(program, args), pems, 64);
    } else {
      progress(`redis is left out: ${missing}`);
    }
    const args = [laneScript, "peer lane", JSON.stringify(pems)];
    const server = this.#spawn(process.execPath, args);
    const port = await nextMessage<number>(server, "a lane");
    this.#lane = this.#spawn(process.execPath, [...args, String(port)]);
    await nextMessage(this.#lane, "a lane");
  }

  /** The clients of the installed rivals, by their names in the report. */
  get clients(): Readonly<Record<string, SessionClient>> {
    return this.#redis === undefined ? {} : { "redis-server": this.#redis };
  }

  /** @returns ms there and back. */
  async trip(durationMs: number): Promise<number> {
    if (this.#lane === undefined) throw new Error("there is no lane");
    const request = { sizeBytes: 400, inFlight: 1, durationMs };
    const { perSecond } = await askChild<{ perSecond: number }>(this.#lane, request, "a lane");
    return 1_000 / perSecond;
  }

  close(): void {
    this.#redis?.close();
    for (const child of this.#children) child.kill("SIGKILL");
  }

  #spawn(program: string, args: readonly string[]): ChildProcess {
    const isNode = program === process.execPath;
    const output = isNode ? "inherit" : "ignore";
    const stdio = ["ignore", output, output, ...(isNode ? (["ipc"] as const) : [])] as const;
    const child = spawn(program, args, { stdio: [...stdio] });
    this.#children.push(child);
    return child;
  }
}

const trip = "there and back";
const oneWrite = "write, 1 in flight, p50";
const manyWrites = "writes, 64 in flight";
const oneRead = "read, 1 in flight, p50";
const manyReads = "reads, 64 in flight";
const firstRead = "first read at another pod, p50";
const changeSeen = "change seen at another pod, p99";
const memory = "three that keep them, resident";
const syncing = "back in sync after SIGKILL";

/** A program writes this many sessions again and again, so all of them fit its pod's table. */
const programSessions = 1_000;
const sessionValue = Buffer.alloc(400, 1);

/** Writes, and reads of what was written, with 1 and with 64 in flight. */
async function programCalls(
  clients: Readonly<Record<string, SessionClient>>,
  durationMs: number,
  figures: Figures,
): Promise<void> {
  for (const [system, client] of Object.entries(clients)) {
    const measure = (
      inFlight: number,
      sessionCount: number,
      call: (id: string) => Promise<unknown>,
    ) => {
      const load: Load = { inFlight, durationMs };
      return withCpuTime([process.pid, ...client.serverPids], () =>
        measureLoad(load, (index) => call(`session-${String(index % sessionCount)}`)),
      );
    };
    const write = (id: string) => client.set(id, sessionValue);
    const read = async (id: string): Promise<void> => {
      const found = await client.get(id);
      if (found?.length !== sessionValue.length) throw new Error(`${system} has lost a session`);
    };
    figures.add(oneWrite, system, "ms", (await measure(1, programSessions, write)).medianMs);
    const writes = await measure(64, programSessions, write);
    figures.add(manyWrites, system, "writes/s", writes.perSecond);
    figures.add(`${manyWrites}, CPU`, system, "µs/write", writes.cpuEachUs);
    const written = Math.min(writes.count, programSessions);
    figures.add(oneRead, system, "µs", (await measure(1, written, read)).medianMs * 1_000);
    const reads = await measure(64, written, read);
    figures.add(manyReads, system, "reads/s", reads.perSecond);
    figures.add(`${manyReads}, CPU`, system, "µs/read", reads.cpuEachUs);
  }
}

async function embeddedWrites(
  nodes: Nodes,
  rivals: Rivals,
  plan: Plan,
  figures: Figures,
): Promise<void> {
  const { durationMs } = plan;
  const write = (inFlight: number) =>
    nodes.ask<LoadFigures>("web-0", { type: "write", inFlight, durationMs });
  figures.add(trip, "peer lane", "ms", await rivals.trip(durationMs));
  figures.add(oneWrite, embedded, "ms", (await write(1)).medianMs);
  figures.add(manyWrites, embedded, "writes/s", (await write(64)).perSecond);
}

async function firstReads(
  nodes: Nodes,
  { from, count }: { readonly from: number; readonly count: number },
  figures: Figures,
): Promise<void> {
  const range = { from, to: from + count };
  await nodes.ask("web-0", { type: "fill", ...range });
  const tookMs = await nodes.ask<readonly number[]>("web-1", { type: "read", ...range });
  figures.add(firstRead, embedded, "ms", quantile(tookMs, 0.5));
}

/** When the last pod sees one, while another writes as much as it can with 8 calls under way. */
async function changes(nodes: Nodes, plan: Plan, figures: Figures): Promise<void> {
  const durationMs = plan.changes * 12;
  const load = nodes.ask<LoadFigures>("web-4", { type: "write", inFlight: 8, durationMs });
  const tookMs: number[] = [];
  for (let value = 1; value <= plan.changes; value += 1) {
    const change = { key: "changed", value };
    if (value === 1) await nodes.ask("web-0", { type: "change", ...change });
    const seeing = fronts
      .slice(1, -1)
      .map((it) => nodes.ask<string>(it, { type: "see", ...change }));
    const answered = BigInt(await nodes.ask<string>("web-0", { type: "change", ...change }));
    const seen = await Promise.all(seeing);
    tookMs.push(...seen.map((it) => Math.max(0, Number(BigInt(it) - answered) / 1e6)));
  }
  figures.add(changeSeen, embedded, "ms", quantile(tookMs, 0.99));
  figures.add("writes meanwhile", embedded, "writes/s", (await load).perSecond);
}

/** What many sessions take, and how soon one that was away has them all. */
async function room(nodes: Nodes, plan: Plan, figures: Figures): Promise<void> {
  await nodes.ask("web-0", { type: "fill", from: 0, to: plan.sessions });
  const sizes = reliefs.map((nodeId) =>
    nodes.ask<{ memoryBytes: number }>(nodeId, { type: "figures" }),
  );
  const bytes = (await Promise.all(sizes)).reduce((sum, it) => sum + it.memoryBytes, 0);
  figures.add(`${memory}, ${String(plan.sessions)} sessions`, embedded, "MB", bytes / 1e6);
  await nodes.kill("relief-2");
  await nodes.ask("web-0", { type: "fill", from: 0, to: plan.sessions / 10 });
  const beganMs = performance.now();
  await nodes.start(["relief-2"]);
  const tookMs = performance.now() - beganMs;
  figures.add(`${syncing}, ${String(plan.sessions)} sessions`, embedded, "s", tookMs / 1_000);
}

/** The figures of the design that this benchmark decides. */
function ratiosOf(rows: readonly BenchRow[]) {
  const of = (name: string, system = embedded): number =>
    rows.find((row) => row.case.startsWith(name) && row.system === system)?.median ?? Number.NaN;
  const tripMs = of(trip, "peer lane");
  return [
    ...["SDK", "embedded"].map((client) =>
      ratio(
        `${client} writes ÷ redis, 64 in flight`,
        of(manyWrites, `spillway, ${client}`) / of(manyWrites, "redis-server"),
        ">= 0.5",
      ),
    ),
    ratio("embedded write ÷ there and back", of(oneWrite) / tripMs, "<= 4"),
    ratio("embedded first read ÷ there and back", of(firstRead) / tripMs, "<= 3"),
    ratio(
      "read in the pod ÷ not shared",
      of(ownRead, "shared") / of(ownRead, "not shared"),
      "<= 1.1",
    ),
    ratio("change seen, ms", of(changeSeen), "<= 50"),
    ratio("back in sync, s", of(syncing), "<= 10"),
    ratio("resident, MB", of(memory), "<= 700"),
  ].filter(({ value }) => !Number.isNaN(value));
}

function quantile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((left, right) => left - right);
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? Number.NaN;
}
