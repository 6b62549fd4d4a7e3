/**
 * The life of a tier with `relief`: its first start, an outage, a rollout, growing and shrinking.
 * The tests are one story, in this order. Importing this file adds them to a test file.
 */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startConsole } from "../integration/console/console-client.ts";
import { eventually } from "../support/eventually.ts";
import { skipAfterFailure } from "./skip-after-failure.ts";
import { runInside, sidecarMetrics } from "./inside-pod.ts";
import { installChart, optedInNamespace } from "./installed.ts";
import { kubectl, kubectlAside, openedRig, systemNamespace } from "./pod-cluster.ts";
import { cutOff, killPod } from "./pod-faults.ts";
import { apply, applyPrograms } from "./program-pods.ts";
import { frontPod, SharedTier, sumUp } from "./shared-tier.ts";

export const namespace = "shared-sessions";
export const webs = ["web-0", "web-1", "web-2", "web-3"] as const;
const signedIn = webs.map(() => "Ann");
/** It has the default requests, for which planned changes are promised to fail no call. */
export const tier = new SharedTier(namespace, "sessions", {});
const { reliefs } = tier;

/** Calls the web program of a pod, from inside of it. @returns its answer and its cookie. */
function call(name: string, path: string, options: object) {
  const url = `http://127.0.0.1:8080${path}`;
  const code =
    `fetch(${JSON.stringify(url)}, ${JSON.stringify(options)}).then(async (it) => ` +
    "console.log(JSON.stringify({ ...(await it.json()), cookie: it.headers.get('set-cookie') })))";
  return JSON.parse(runInside({ namespace, name }, "app-0", code)) as {
    readonly user?: string | null;
    readonly cookie: string;
  };
}

let headers = { cookie: "" };

/** The signed-in user as each pod reports it. It waits until each can respond. */
async function users(): Promise<readonly unknown[]> {
  return Promise.all(
    webs.map((web) =>
      // An error has no `user`; who is not signed in is null.
      eventually(() => call(web, "/user", { headers }).user, { what: `a user at ${web}` }),
    ),
  );
}

beforeAll(async () => {
  installChart();
  optedInNamespace(namespace);
  applyPrograms(namespace);
  tier.apply({});
  apply(
    namespace,
    webs.map((it) => frontPod(it, { hasWeb: true })),
  );
  await tier.ready(webs);
  // These pods have no probe, so they are ready before their programs listen.
  await users();
});

afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

skipAfterFailure();

test("an empty SessionTier with relief gets three relief pods, and serves", async () => {
  const said = await eventually(
    () => {
      const table = kubectl(["-n", namespace, "get", "tier"]);
      return /^sessions\s+True\s+Serving\s+4/m.test(table) ? table : undefined;
    },
    { intervalMs: 1_000, what: "a tier that serves" },
  );
  process.stdout.write(`shared sessions: ${said}\n`);
});

test("a sign-in at one pod is valid at all others", async () => {
  const { cookie } = call("web-0", "/sign-in", { method: "POST", body: "Ann" });
  headers = { cookie: cookie.split(";")[0] ?? "" };
  expect(await users()).toEqual(signedIn);
  // Kept once, whatever copies there are.
  await eventually(() => {
    expect(kubectl(["-n", namespace, "get", "tier"])).toMatch(
      /^sessions\s+True\s+Serving\s+4\s+1\s/m,
    );
    return true;
  });
});

test("the console shows the number of sessions, and the health of each relief pod", async () => {
  const target = ["-n", namespace, "--kubeconfig", openedRig().kubeconfig];
  const { client, stop } = await startConsole(target);
  onTestFinished(async () => void (await stop()));
  const rows = reliefs.map((pod) => ({ pod, state: "ready", replicas: 1 }));
  await eventually(async () => {
    const { tiers } = await client.read("tiers", {});
    expect(tiers).toMatchObject([{ sessions: 1, desiredReliefs: 3, reliefs: rows }]);
    return true;
  });
});

test("while no relief pod can be reached, a user gets an error and keeps the cookie", async () => {
  const join = cutOff(reliefs.map((name) => ({ namespace, name })));
  const answers: ReturnType<typeof call>[] = [];
  await eventually(() => {
    answers.push(call("web-0", "/user", { headers }));
    return answers.at(-1)?.user !== "Ann";
  });
  expect(answers.at(-1)).not.toHaveProperty("user");
  expect(answers.map(({ cookie }) => cookie)).toEqual(answers.map(() => null));
  join();
  expect(await users()).toEqual(signedIn);
  await tier.ready();
});

/** Each pod calls for a part of 10,000 sessions. @param next 1: for that of the next pod. */
function callForAll(verb: "write" | "read", next = 0) {
  const calls = webs.map((web, index) => {
    const from = ((index + next) % webs.length) * share;
    return tier.statuses(web, { verb, from, to: from + share });
  });
  return Promise.all(calls);
}

const share = 10_000 / webs.length;
const each = (status: number) => webs.map(() => ({ [status]: share }));

/** Writes other sessions at two pods during a planned change. None may fail. */
export async function withoutErrors(what: string, change: () => Promise<unknown>): Promise<void> {
  const load = { verb: "write", from: 10_000, to: 10_100, perSecond: 25 } as const;
  const writers = await Promise.all(webs.slice(0, 2).map((web) => tier.begin(web, load)));
  await change();
  const tallies = await Promise.all(writers.map(({ end }) => end()));
  const statuses = sumUp(what, tallies);
  expect(tallies.flatMap(({ failures }) => failures)).toEqual([]);
  expect(Object.keys(statuses).filter((it) => it !== "201")).toEqual(["204"]);
}

test("10,000 sessions outlive a rolling restart of the relief pods, and no call fails", async () => {
  // A write that got 503 may have been done: its next try gets 204.
  for (const it of await callForAll("write")) expect((it[201] ?? 0) + (it[204] ?? 0)).toBe(share);
  await withoutErrors("written during a rolling restart", async () => {
    const rollout = ["-n", namespace, "rollout"];
    kubectl([...rollout, "restart", "statefulset/sessions-relief"]);
    await kubectlAside([...rollout, "status", "statefulset/sessions-relief"], {
      timeoutMs: 240_000,
    });
  });
  expect(await callForAll("read", 1)).toEqual(each(200));
});

/** Waits until the ring has these members, next members and pods. */
async function ringIs(counts: string, readyPods = "\\d*"): Promise<void> {
  const path = "jsonpath={.status.readyReplicas} {.metadata.annotations}";
  const args = ["-n", namespace, "get", "sts", "sessions-relief", "-o", path];
  await eventually(
    async () => {
      expect(await kubectlAside(args)).toMatch(new RegExp(`^${readyPods} .*"\\d+ ${counts} `));
      return true;
    },
    { timeoutMs: 180_000, intervalMs: 500, what: `the ring ${counts}` },
  );
}

function resize(count: number): void {
  tier.apply({ expansion: { minReplicas: count, maxReplicas: count } });
}

test("sessions survive scaling from 3 to 5 relief pods while one is killed", async () => {
  resize(5);
  await ringIs("(3 4|4 4|4 5|5 5) 5");
  killPod({ namespace, name: reliefs[1] ?? "" });
  await tier.ready();
  await ringIs("5 5 5", "5");
  expect(await callForAll("read", 2)).toEqual(each(200));
});

test("sessions survive scaling back to 3 relief pods, and no call fails", async () => {
  await withoutErrors("written while 5 relief pods become 3", async () => {
    resize(3);
    await ringIs("3 3 3", "3");
  });
  expect(await callForAll("read", 3)).toEqual(each(200));
});

test("a sign-out everywhere applies at every pod as soon as it is acknowledged", async () => {
  expect(await users()).toEqual(signedIn);
  call("web-1", "/sign-out-everywhere", { method: "POST", headers });
  expect(await users()).toEqual(webs.map(() => null));
});

test("no log, metric, event or status reveals a session's id or tag", () => {
  const logs = ["logs", "--all-containers", "--tail=-1", "-l"];
  const said = [
    kubectl(["-n", namespace, ...logs, "spillway.dev/injected"]),
    kubectl(["-n", systemNamespace, ...logs, "app.kubernetes.io/component=operator"]),
    kubectl(["-n", namespace, "get", "events,tier", "-o", "yaml"]),
    ...[...webs, ...reliefs].map((name) => sidecarMetrics({ namespace, name })),
  ];
  expect(said).not.toContain("");
  const secrets = [headers.cookie.split("=")[1] ?? "", "5ec4e700", "user Ann"];
  expect(secrets.filter((it) => said.join().includes(it))).toEqual([]);
});
