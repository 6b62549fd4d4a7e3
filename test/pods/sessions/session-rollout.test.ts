/**
 * Users of the example behind a Service, while the operator, the relief pods and the web pods are
 * all replaced. Each request has a new connection, so it goes to any web pod. That pod reads the
 * session with the SDK, from shared memory if it has it there.
 */
import { request } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { metricSum, sidecarMetrics } from "../inside-pod.ts";
import { exampleFolder, installChart, optedInNamespace, rolledOut } from "../installed.ts";
import { kubectl, kubectlAside, systemNamespace } from "../pod-cluster.ts";
import { SharedTier } from "../shared-tier.ts";
import { openWebEntry } from "../web-entry.ts";

const namespace = "session-rollout";
const tier = new SharedTier(namespace, "sessions");
/** After each sign-in and sign-out: enough to reach both web pods nearly always. */
const readsInRow = 5;
let url = "";

interface Response {
  readonly status: number | undefined;
  readonly user: string | null | undefined;
  readonly cookie: string;
  readonly body: unknown;
}

function send(method: "GET" | "POST", path: string, { cookie = "", body = "" }): Promise<Response> {
  return new Promise((resolve, reject) => {
    const headers = { cookie, ...(body !== "" && { "content-type": "text/plain" }) };
    const sent = request(`${url}${path}`, { method, headers, agent: false }, (response) => {
      const cookie = response.headers["set-cookie"]?.[0]?.split(";")[0] ?? "";
      json(response).then((it) => {
        resolve({ status: response.statusCode, user: (it as Response).user, cookie, body: it });
      }, reject);
    });
    sent.once("error", reject).end(body);
  });
}

beforeAll(async () => {
  installChart();
  optedInNamespace(namespace);
  kubectl(["-n", namespace, "apply", "-f", exampleFolder]);
  kubectl(["-n", namespace, "delete", "deployment", "worker"]);
  rolledOut(namespace, ["web"]);
  await tier.ready();
  await tier.has("Ready=True Serving");
  url = await openWebEntry(namespace);
  await eventually(async () => (await send("POST", "/sign-in", { body: "Ann" })).status === 200);
});

afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

const seen = { reads: 0, slowestMs: 0, stale: [] as string[], errors: [] as string[] };

/** Signs in, reads, signs out and reads. @throws {Error} at the first request that fails. */
async function visit(name: string, signOut: string): Promise<void> {
  const must = async (...args: Parameters<typeof send>): Promise<Response> => {
    const startMs = performance.now();
    const response = await send(...args);
    seen.slowestMs = Math.max(seen.slowestMs, Math.round(performance.now() - startMs));
    if (response.status === 200) return response;
    throw new Error(`${args[1]}: ${response.status} ${JSON.stringify(response.body)}`);
  };
  const { cookie } = await must("POST", "/sign-in", { body: name });
  const readAll = async (expected: string | null): Promise<void> => {
    for (let count = 0; count < readsInRow; count += 1) {
      const { user } = await must("GET", "/user", { cookie });
      seen.reads += 1;
      if (user !== expected) seen.stale.push(`${user} instead of ${expected}`);
    }
  };
  await readAll(name);
  await must("POST", signOut, { cookie });
  await readAll(null);
}

async function restart(where: string, workload: string): Promise<void> {
  await kubectlAside(["-n", where, "rollout", "restart", workload]);
  await kubectlAside(["-n", where, "rollout", "status", workload], { timeoutMs: 300_000 });
}

test("no read is stale, and no request fails, during a rollout of everything", async () => {
  const rollout = { isOver: false };
  const users = ["/sign-out", "/sign-out", "/sign-out-everywhere"].map(async (signOut, user) => {
    for (let round = 0; !rollout.isOver; round += 1) {
      await visit(`${user}-${round}`, signOut).catch((error) => seen.errors.push(String(error)));
      await delay(200);
    }
  });
  try {
    await Promise.all([
      restart(systemNamespace, "deployment/spillway-operator"),
      restart(namespace, "statefulset/sessions-relief"),
      restart(namespace, "deployment/web"),
    ]);
  } finally {
    rollout.isOver = true;
    await Promise.all(users);
  }
  process.stdout.write(`sessions: ${JSON.stringify({ what: "a rollout", ...seen })}\n`);
  expect(seen).toMatchObject({ stale: [], errors: [] });
  // Without cache entries at other pods there would have been nothing that could be stale.
  const metrics = tier.reliefs.map((name) => sidecarMetrics({ namespace, name })).join("\n");
  expect(metricSum(metrics, "spillway_relief_invalidations_total")).toBeGreaterThan(10);
});
