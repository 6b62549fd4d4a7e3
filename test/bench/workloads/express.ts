/**
 * The two Express apps of ../sessions/express.ts get 200 requests a second, and users switch
 * replicas on every request. The added latency is between an app and its store, and not between the
 * users and the app.
 */
import { eventually } from "../../support/eventually.ts";
import { socketCall } from "../../support/socket-client.ts";
import { cpuTimeUs } from "../cpu-time.ts";
import { quantile } from "../quantile.ts";
import { ratio } from "../report.ts";
import { startApps } from "../sessions/express.ts";
import { atRate } from "../sessions/load.ts";
import type { Part } from "../sessions/part.ts";
import { addRoundTrip } from "./round-trip.ts";
import { inRounds, type Plan, warmUpMs } from "./rounds.ts";

/** A table of this size has dropped a session when its user comes back. */
const tinyEntryCount = 64;

export const express: Part<Plan> = async (plan, figures) => {
  await using stack = new AsyncDisposableStack();
  const { fleet, ours, apps } = await startApps(stack, plan.share * 20_000);
  const ports = apps.flatMap(([, app]) => app.ports);
  stack.use(await addRoundTrip(0.5, figures, ports));
  const rate = { perSecond: 200, durationMs: plan.share * 3_000 };
  const warmUp = { ...rate, durationMs: warmUpMs(plan) };
  await Promise.all(apps.map(([, app]) => atRate(warmUp, () => app.request(2))));
  const measure = (mix: string, writesEvery: number) =>
    inRounds({ ...plan, warmRounds: 0 }, figures, apps, async ([name, app], own) => {
      const title = `+0.5 ms: Express, ${mix}`;
      const pids = Object.values(app.pids).flat();
      const beforeUs = cpuTimeUs(pids);
      const timesMs = await atRate(rate, () => app.request(writesEvery));
      own.add(`${title}, p50`, name, "ms", quantile(timesMs, 0.5));
      own.add(`${title}, p99`, name, "ms", quantile(timesMs, 0.99));
      own.add(`${title}, CPU`, name, "µs/request", (cpuTimeUs(pids) - beforeUs) / timesMs.length);
    });
  await measure("1 request in 20 writes", 20);
  await measure("every request writes", 1);
  for (const front of fleet.tier.fronts) {
    await fleet.tier.resizeTable(front, tinyEntryCount);
    const { socketPath, tier } = fleet.tier.sidecarOf(front);
    await eventually(async () => {
      const { text } = await socketCall(socketPath, { path: `/v1/tiers/${tier}` });
      return JSON.parse(text).capacity < 2 * tinyEntryCount;
    });
  }
  await measure("every request misses", Infinity);
  return [ratio("Express responses with an old cart", ours.wrongCarts, "<= 0")];
};
