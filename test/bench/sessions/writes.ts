/**
 * A program overwrites sessions of 400 bytes, 64 at a time, and no other pod has cached them. Redis
 * has one replica and TLS, and gets `SET` and `WAIT 1`. The CPU time is that of the program and all
 * its sidecars or servers.
 */
import { ratio } from "../report.ts";
import { Fleet } from "./fleet.ts";
import { forEachIndex } from "./load.ts";
import { activeId, measureCpu, type Part, sdkClient, sdkSystem, sessionValue } from "./part.ts";
import { redisSystem, startRedisPair } from "./redis.ts";

const inFlight = 64;
const writes = "writes, 64 in flight";
const cpu = `${writes}, CPU`;

/** The CPU time and the rate of writes, beside Redis. */
export const measureWrites: Part = async ({ rounds, durationMs, warmCalls }, figures, progress) => {
  await using fleet = await Fleet.start({ fronts: 2 });
  using redis = await startRedisPair(inFlight);
  const sdk = sdkClient(fleet, await fleet.connect(0));
  const clients = Object.entries({ [sdkSystem]: sdk, [redisSystem]: redis });
  for (const [, client] of clients) {
    await forEachIndex(warmCalls, inFlight, (index) => client.set(activeId(index), sessionValue));
  }
  progress(`warm: ${JSON.stringify({ program: [process.pid], ...sdk.pids })}`);
  for (let round = 0; round < rounds; round += 1) {
    for (const [system, client] of clients) {
      const pids = { program: [process.pid], ...client.pids };
      const load = await measureCpu(pids, { inFlight, durationMs }, (index) =>
        client.set(activeId(index), sessionValue),
      );
      figures.add(writes, system, "writes/s", load.perSecond);
      figures.add(cpu, system, "µs/write", load.cpuUs);
      for (const [role, us] of load.cpuByRoleUs) {
        figures.add(`${cpu} of the ${role}`, system, "µs/write", us);
      }
    }
  }
  const value = figures.median(cpu, sdkSystem) / figures.median(cpu, redisSystem);
  return [ratio("CPU of a write ÷ Redis with WAIT 1, 64 in flight", value, "<= 4.5")];
};
