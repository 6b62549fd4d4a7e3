/**
 * Measures what an open console costs a busy sidecar. A producer and a worker use the SDK and real
 * sidecars, with 64 jobs in flight. The real `spillway console` is polled as each of its pages does
 * it.
 *
 * The cases take turns, and each is compared with the closed console of its own round. The console
 * runs on the same cores, so the rate includes its cost too. The sidecar's CPU time does not. The
 * queue is only minutes old, so its history has fewer steps than after an hour.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { eventually } from "../../support/eventually.ts";
import { repository } from "../../support/running-folder.ts";
import { askChild, nextMessage } from "../children.ts";
import { withCpuTime } from "../cpu-time.ts";
import { type BenchOutcome, type BenchRun, ratio, summarise } from "../report.ts";
import type { RunAnswer } from "../work/process.ts";
import { startWorkSidecars } from "../work/through-sidecars.ts";

const script = fileURLToPath(new URL("../work/process.ts", import.meta.url));

const plans = {
  small: { rounds: 1, durationMs: 500 },
  real: { rounds: 7, durationMs: 5_000 },
} as const;

interface Case {
  readonly name: string;
  readonly poll?: { readonly path: string; readonly periodMs: number };
}

const closed: Case = { name: "closed" };
const pages: readonly Case[] = [
  { name: "Demand page", poll: { path: "demand?name=work", periodMs: 2_000 } },
  { name: "Jobs page", poll: { path: "jobs", periodMs: 5_000 } },
  // The sidecar looks at every job that it retains.
  { name: "search without a match", poll: { path: "jobs?search=nothing", periodMs: 5_000 } },
];

type Run = RunAnswer & { readonly cpuEachUs: number };

export const runBench: BenchRun = async (size, progress) => {
  const { rounds, durationMs } = plans[size];
  const sidecars = await startWorkSidecars((command, args) =>
    spawn(command, args, { stdio: "ignore" }),
  );
  const children: ChildProcess[] = [];
  try {
    const producer = await startPrograms(JSON.stringify(sidecars.setup), children);
    const address = await startConsole(sidecars.folder, children);
    const load = () => askChild<RunAnswer>(producer, { inFlight: 64, durationMs }, "the producer");
    const runs = new Map([closed, ...pages].map((it) => [it, [] as Run[]]));
    // Round 0 is the warm-up.
    for (let round = 0; round <= rounds; round++) {
      progress(`round ${String(round)} of ${String(rounds)} …`);
      const order = round % 2 === 0 ? [...runs] : [...runs].reverse();
      for (const [{ poll }, results] of order) {
        const run = await withCpuTime(sidecars.pids.slice(0, 1), () =>
          poll === undefined ? load() : whilePolling(address, poll, load),
        );
        if (round > 0) results.push(run);
      }
    }
    return outcomeOf(runs);
  } finally {
    for (const child of children) child.kill("SIGKILL");
    await sidecars.close();
  }
};

/** @returns the producer, once the worker has done a job. */
async function startPrograms(setup: string, children: ChildProcess[]): Promise<ChildProcess> {
  const start = async (role: string): Promise<ChildProcess> => {
    const args = [script, "spillway, SDK", role, setup, "{}"];
    const child = spawn(process.execPath, args, { stdio: ["ignore", "inherit", "inherit", "ipc"] });
    children.push(child);
    await nextMessage(child, role);
    return child;
  };
  const [producer] = await Promise.all([start("produce"), start("provide")]);
  producer.send("ready");
  await nextMessage(producer, "the producer");
  return producer;
}

/** @returns the printed address, with the token in its fragment. */
async function startConsole(folder: string, children: ChildProcess[]): Promise<URL> {
  const args = [join(repository, "dist/cli/main.js"), "console", folder, "--no-open"];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "ignore"] });
  children.push(child);
  let printed = "";
  child.stdout.on("data", (chunk) => {
    printed += String(chunk);
  });
  return new URL(await eventually(() => /http:\S+(?=\s)/.exec(printed)?.[0]));
}

/** @throws {Error} if a poll fails or misses a sidecar, because that would cost nothing. */
async function whilePolling<T>(
  address: URL,
  { path, periodMs }: NonNullable<Case["poll"]>,
  load: () => Promise<T>,
): Promise<T> {
  const headers = { authorization: `Bearer ${address.hash.replace("#token=", "")}` };
  const failures: string[] = [];
  const poll = async (): Promise<void> => {
    const response = await fetch(`${address.origin}/api/${path}`, { headers });
    const text = await response.text();
    if (!response.ok || !text.includes('"silent":[]')) failures.push(text);
  };
  const start = () => poll().catch((error: unknown) => void failures.push(String(error)));
  const polls = [start()];
  const timer = setInterval(() => polls.push(start()), periodMs);
  const result = await load().finally(() => clearInterval(timer));
  await Promise.all(polls);
  if (failures.length > 0) throw new Error(`GET /api/${path} failed: ${String(failures[0])}`);
  return result;
}

function outcomeOf(runs: ReadonlyMap<Case, readonly Run[]>): BenchOutcome {
  const rows = [...runs].flatMap(([{ name: system }, results]) => [
    summarise(
      { case: "64 in flight", system, unit: "jobs/s" },
      results.map(({ perSecond }) => perSecond),
    ),
    summarise(
      { case: "CPU of the producer's sidecar", system, unit: "µs/job" },
      results.map(({ cpuEachUs }) => cpuEachUs),
    ),
  ]);
  const ratios = pages.flatMap((page) => {
    const relative = (key: "perSecond" | "cpuEachUs"): number => {
      const values = (runs.get(page) ?? []).map(
        (run, round) => run[key] / (runs.get(closed)?.[round]?.[key] ?? Number.NaN),
      );
      return summarise({ case: "", system: "", unit: "" }, values).median;
    };
    return [
      ratio(`rate, ${page.name} / closed`, relative("perSecond"), ">= 0.95"),
      ratio(`CPU per job, ${page.name} / closed`, relative("cpuEachUs"), "<= 1.05"),
    ];
  });
  return { rows, ratios };
}
