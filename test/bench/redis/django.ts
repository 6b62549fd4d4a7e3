/**
 * A signed-in user asks the Django application of test/frameworks for a page that reads the
 * session, one request at a time over one connection. Django reaches both servers over TCP.
 */
import { Client } from "undici";
import { django } from "../../frameworks/frameworks.ts";
import { installApp } from "../../frameworks/install.ts";
import { startReplica } from "../../frameworks/replica.ts";
import { Visitor } from "../../frameworks/visitor.ts";
import { quantile } from "../quantile.ts";
import { ratio } from "../report.ts";
import type { Part } from "../sessions/part.ts";
import { type Plan, type Server, startServers } from "./servers.ts";

const page = "a Django page that reads its session, p50";

/** @returns a function that asks for the page many times, and returns the median time, ms. */
async function startShop({ port }: Server, stack: AsyncDisposableStack) {
  const env = { SPILLWAY_REDIS_URL: `redis://127.0.0.1:${String(port)}` };
  const replica = await startReplica(django.serve, await installApp(django), env);
  stack.defer(() => replica.close());
  const browser = new Visitor();
  await browser.get(replica, `/sign-in?user=7&token=${await browser.get(replica, "/form")}`);
  const client = new Client(replica.url);
  stack.defer(() => client.destroy());
  const request = { method: "GET", path: "/me", headers: { cookie: browser.cookie } };
  return async (count: number): Promise<number> => {
    const tookMs: number[] = [];
    while (tookMs.length < count) {
      const startMs = performance.now();
      const text = await (await client.request(request)).body.text();
      tookMs.push(performance.now() - startMs);
      if (text !== "7 ") throw new Error(`the page does not know its user: ${text}`);
    }
    return quantile(tookMs, 0.5);
  };
}

/** The time of a page, beside the same application with `redis-server`. */
export const measureDjango: Part<Plan> = async ({ rounds, pages }, figures) => {
  await using servers = await startServers();
  const { ours, rival } = servers;
  const shops = [];
  for (const server of [ours, rival]) {
    const load = await startShop(server, servers);
    await load(5 * pages);
    shops.push({ system: server.system, load });
  }
  for (let round = 0; round < rounds; round += 1) {
    for (const { system, load } of shops) figures.add(page, system, "ms", await load(pages));
  }
  const value = figures.median(page, ours.system) / figures.median(page, rival.system);
  return [ratio("a Django page ÷ with redis-server, p50", value, "<= 1.1")];
};
