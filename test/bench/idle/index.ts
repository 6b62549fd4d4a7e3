/**
 * Question: what does an installation cost while nobody uses it?
 * Method: `spillway up --relief 3` runs two producers with the default queue, a worker, and a front
 * that has written and cached 1,000 sessions. A second one runs at the same time from a baseline
 * commit, which the clone must have, and so does an empty Redis. They are measured after a minute.
 * Not measured: probes and the control stream. The benchmark `pods` has the memory in a pod.
 */
import { spawn } from "node:child_process";
import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Client } from "undici";
import { eventually } from "../../support/eventually.ts";
import {
  capabilityManifest,
  demandManifest,
  type Json,
  tierManifest,
} from "../../support/manifests.ts";
import { idleCpuTimeUs } from "../cpu-time.ts";
import { buildRevision } from "../../support/releases.ts";
import { repository } from "../../support/running-folder.ts";
import { type BenchRun, ratio } from "../report.ts";
import { forEachIndex } from "../sessions/load.ts";
import { Figures, type Pids, sessionValue } from "../sessions/part.ts";
import { startRedis } from "../sessions/redis.ts";
import { sidecarPids, startSidecars } from "../sidecars.ts";

/** The last commit at which idle processes renewed, swept and sampled all the time. */
const baseline = "bc64581a";
const plans = {
  small: { restMs: 0, rounds: 1, roundMs: 5_000 },
  real: { restMs: 60_000, rounds: 3, roundMs: 20_000 },
} as const;
const goals = { "relief pod": 0.5, front: 0.5, sidecar: 0.7 } as const;

/** Runs the benchmark. */
export const runBench: BenchRun = async (size, progress) => {
  const { restMs, rounds, roundMs } = plans[size];
  await using stack = new AsyncDisposableStack();
  progress(`building ${baseline}`);
  const folder = stack.use(mkdtempDisposableSync(join(tmpdir(), "sw-bench-"))).path;
  const before = buildRevision(baseline, folder);
  const redis = await startRedis((port, data) => ["--port", String(port), "--dir", data]);
  stack.defer(() => redis.close());
  const systems = {
    baseline: await startInstallation(before, stack),
    spillway: await startInstallation(repository, stack),
    "redis-server": { server: redis.pids },
  };
  const groups = Object.entries<Pids>(systems).flatMap(([system, roles]) =>
    Object.entries(roles).map(([role, pids]) => ({ system, role, pids })),
  );
  await delay(restMs);
  const figures = new Figures();
  for (let round = 0; round < rounds; round += 1) {
    const started = groups.map((it) => ({ ...it, startUs: idleCpuTimeUs(it.pids) }));
    await delay(roundMs);
    for (const { system, role, pids, startUs } of started) {
      const millicores = (idleCpuTimeUs(pids) - startUs) / roundMs / pids.length;
      figures.add(`idle ${role}, CPU`, system, "millicores", millicores);
      for (const pid of pids) figures.add(`idle ${role}, anonymous`, system, "MB", memoryMb(pid));
    }
  }
  const ratios = Object.entries(goals).map(([role, goal]) => {
    const cpuOf = (system: string): number => figures.median(`idle ${role}, CPU`, system);
    const value = cpuOf("spillway") / cpuOf("baseline");
    return ratio(`idle ${role}: CPU ÷ baseline`, value, `<= ${goal}`);
  });
  return { rows: figures.rows, ratios };
};

async function startInstallation(checkout: string, stack: AsyncDisposableStack): Promise<Pids> {
  const producers = ["web-0", "web-1"];
  const selecting =
    (values: readonly string[], more = {}) =>
    (manifest: Json) => {
      const selector = { matchExpressions: [{ key: "app", operator: "In", values }] };
      const isTier = manifest.kind === "SessionTier";
      manifest.spec = isTier
        ? { front: { selector }, relief: {} }
        : { selector, contract: { json: "idle" }, ...more };
    };
  const sidecars = await startSidecars((file, args) => spawn(file, args, { stdio: "ignore" }), {
    checkout,
    programs: ["front", "worker", ...producers],
    manifests: [
      demandManifest(selecting(producers, { store: "Memory" })),
      capabilityManifest(selecting(["worker"])),
      tierManifest(selecting(["front"])),
    ],
    flags: ["--relief", "3"],
  });
  stack.defer(() => sidecars.close());
  await writeSessions(sidecars.socketPaths[0] ?? "");
  const pidOf = (name: string) => sidecarPids(sidecars).get(name) ?? [];
  const front = ["front"].flatMap(pidOf);
  const sidecar = ["worker", ...producers].flatMap(pidOf);
  const reliefs = sidecars.pids.filter((pid) => ![...front, ...sidecar].includes(pid));
  return { "relief pod": reliefs, front, sidecar };
}

async function writeSessions(socketPath: string): Promise<void> {
  const client = new Client("http://localhost", { socketPath });
  const headers = { "content-type": "application/octet-stream" };
  const write = async (index: number): Promise<boolean> => {
    const path = `/v1/tiers/carts/sessions/${index}`;
    const response = await client.request({ method: "PUT", path, headers, body: sessionValue });
    await response.body.dump();
    return response.statusCode < 300;
  };
  await forEachIndex(1_000, 1, (index) => eventually(() => write(index), { what: "a write" }));
  await client.close();
}

function memoryMb(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return (Number(/^RssAnon:\s+(\d+) kB$/m.exec(status)?.[1]) * 1_024) / 1e6;
}
