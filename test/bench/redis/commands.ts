/**
 * `redis-benchmark` with 50 connections on a unix socket, without pipelining. It uses 1,000 keys
 * with values of 400 bytes, which all fit the front's table. The CPU time of a write is that of the
 * client and all sidecars or servers. The SDK overwrites as many sessions, 50 at a time.
 */
import { runAside } from "../../pods/run-program.ts";
import { childrenCpuTimeUs, cpuTimeUs, withCpuTime } from "../cpu-time.ts";
import { ratio } from "../report.ts";
import { forEachIndex } from "../sessions/load.ts";
import { activeId, activeSessions, type Part, sdkSystem, sessionValue } from "../sessions/part.ts";
import { type Plan, type Server, startServers } from "./servers.ts";

const clients = 50;

/** `redis-benchmark` fails at the first error reply. */
async function benchmark({ socketPath, pids }: Server, command: "get" | "set", count: number) {
  const spentUs = () => cpuTimeUs(pids) + childrenCpuTimeUs();
  const sizes = ["-c", clients, "-n", count, "-r", activeSessions, "-d", sessionValue.length];
  const args = ["-s", socketPath, "-t", command, "--csv", ...sizes.map(String)];
  const beforeUs = spentUs();
  const csv = await runAside("redis-benchmark", args);
  const perSecond = Number(/^"[GS]ET","([\d.]+)"/m.exec(csv)?.[1]);
  if (Number.isNaN(perSecond)) throw new Error(`redis-benchmark has printed no rate: ${csv}`);
  return { perSecond, cpuEachUs: (spentUs() - beforeUs) / count };
}

/** The rate of GET when the front has cached the key. */
export const measureHits: Part<Plan> = async ({ rounds, reads }, figures) => {
  await using servers = await startServers();
  const { ours, rival } = servers;
  const hits = `GET that hits, ${String(clients)} clients`;
  for (const server of [ours, rival]) {
    // These are the keys that `redis-benchmark` asks for.
    await forEachIndex(activeSessions, clients, (index) =>
      server.client.set(`key:${String(index).padStart(12, "0")}`, sessionValue),
    );
    await benchmark(server, "get", reads);
  }
  for (let round = 0; round < rounds; round += 1) {
    for (const server of [ours, rival]) {
      const { perSecond, cpuEachUs } = await benchmark(server, "get", reads);
      figures.add(hits, server.system, "reads/s", perSecond);
      figures.add(`${hits}, CPU`, server.system, "µs/read", cpuEachUs);
    }
  }
  const value = figures.median(hits, ours.system) / figures.median(hits, rival.system);
  return [ratio(`${hits} ÷ redis-server`, value, ">= 0.4")];
};

/** The CPU time of SET, beside a write through the SDK. */
export const measureWrites: Part<Plan> = async ({ rounds, writes: count }, figures) => {
  await using servers = await startServers();
  const { fleet, ours, rival } = servers;
  const sessions = await fleet.connect(0);
  const loads = Object.entries({
    [ours.system]: () => benchmark(ours, "set", count),
    [sdkSystem]: () =>
      withCpuTime([process.pid, ...ours.pids], async () => {
        const startMs = performance.now();
        await forEachIndex(count, clients, (index) => sessions.set(activeId(index), sessionValue));
        return { count, perSecond: (count * 1_000) / (performance.now() - startMs) };
      }),
    [rival.system]: () => benchmark(rival, "set", count),
  });
  const writes = `SET, ${String(clients)} clients`;
  const cpu = `${writes}, CPU`;
  for (const [, load] of loads) await load();
  for (let round = 0; round < rounds; round += 1) {
    for (const [system, load] of loads) {
      const { perSecond, cpuEachUs } = await load();
      figures.add(writes, system, "writes/s", perSecond);
      figures.add(cpu, system, "µs/write", cpuEachUs);
    }
  }
  const value = figures.median(cpu, ours.system) / figures.median(cpu, sdkSystem);
  return [ratio("CPU of SET ÷ a write through the SDK", value, "<= 1.2")];
};
