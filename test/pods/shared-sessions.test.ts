/**
 * Sessions that pods share: who signs in at one is signed in at the other, and stays so while every
 * pod is replaced in turn.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { skipAfterFailure } from "../support/skip-after-failure.ts";
import { runInside, sidecarMetrics } from "./inside-pod.ts";
import { installChart, optedInNamespace } from "./installed.ts";
import { kubectl, openedRig, systemNamespace } from "./pod-cluster.ts";
import { cutOff } from "./pod-faults.ts";
import { apply, applyPrograms, programImage } from "./program-pods.ts";
import { frontLabels, SharedTier } from "./shared-tier.ts";

const namespace = "shared-sessions";
const webs = ["web-0", "web-1", "web-2", "web-3"] as const;
const signedIn = webs.map(() => "Ann");
const tier = new SharedTier(namespace, "sessions");
const { reliefs } = tier;

const securityContext = { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } };

function webPod(name: string): object {
  const container = {
    ...{ name: "app-0", image: programImage, args: ["/app/web.js"] },
    volumeMounts: [{ name: "programs", mountPath: "/programs" }],
    env: [{ name: "PORT", value: "8080" }],
    resources: { requests: { cpu: "20m", memory: "128Mi" }, limits: { memory: "512Mi" } },
    securityContext: {
      ...{ allowPrivilegeEscalation: false, readOnlyRootFilesystem: true },
      capabilities: { drop: ["ALL"] },
    },
  };
  const metadata = { name, labels: frontLabels };
  const volumes = [{ name: "programs", configMap: { name: "programs" } }];
  const spec = { securityContext, terminationGracePeriodSeconds: 5, containers: [container] };
  return { apiVersion: "v1", kind: "Pod", metadata, spec: { ...spec, volumes } };
}

function ready(pods: readonly string[]): void {
  kubectl(["-n", namespace, "wait", "pod", ...pods, "--for=condition=Ready", "--timeout=100s"]);
}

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

/** What all pods say of who is signed in, as soon as they can say it. */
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
  apply(namespace, webs.map(webPod));
  ready(webs);
  // These pods have no probe, so they are ready before their programs listen.
  await users();
});

afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

skipAfterFailure();

test("a SessionTier with relief gets three pods that keep its sessions", async () => {
  await tier.ready();
  const said = await eventually(
    () => {
      const table = kubectl(["-n", namespace, "get", "tier"]);
      return /^sessions\s+True\s+Serving\s+4/m.test(table) ? table : undefined;
    },
    { intervalMs: 1_000, what: "a tier that serves" },
  );
  process.stdout.write(`shared sessions: ${said}\n`);
});

test("who signs in at one pod is signed in at all others", async () => {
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

test("and stays so while each pod that keeps sessions is deleted, and then each web pod", async () => {
  for (const pod of reliefs) {
    kubectl(["-n", namespace, "delete", "pod", pod, "--timeout=60s"]);
    expect(await users(), `without ${pod}`).toEqual(signedIn);
    await tier.ready();
  }
  for (const pod of webs) {
    kubectl(["-n", namespace, "delete", "pod", pod, "--timeout=60s"]);
    apply(namespace, [webPod(pod)]);
    ready([pod]);
    expect(await users(), `with a new ${pod}`).toEqual(signedIn);
  }
});

test("while no relay can be reached, a user gets an error and keeps the cookie", async () => {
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

test("10,000 sessions are all there after a rolling restart of those that keep them", async () => {
  // A write that got 503 may have been done: its next try gets 204.
  for (const it of await callForAll("write")) expect((it[201] ?? 0) + (it[204] ?? 0)).toBe(share);
  kubectl(["-n", namespace, "rollout", "restart", "statefulset/sessions-relief"]);
  // Written anew while they restart.
  expect(await callForAll("write")).toEqual(each(204));
  const rollout = ["-n", namespace, "rollout", "status", "statefulset/sessions-relief"];
  kubectl([...rollout, "--timeout=240s"], { timeoutMs: 245_000 });
  expect(await callForAll("read", 1)).toEqual(each(200));
});

test.each([
  [5, 1],
  [3, 0],
])("they are all there when %i pods keep them, of which one is deleted", async (count, killed) => {
  const expansion = { minReplicas: count, maxReplicas: count };
  tier.apply({ relief: { expansion } });
  kubectl(["-n", namespace, "delete", "pod", reliefs[killed] ?? "", "--timeout=60s"]);
  expect(await callForAll("write")).toEqual(each(204));
  const path = "jsonpath={.status.readyReplicas} {.spec.replicas} {.metadata.annotations}";
  await eventually(
    () => {
      const said = kubectl(["-n", namespace, "get", "sts", "sessions-relief", "-o", path]);
      const n = String(count);
      expect(said).toMatch(new RegExp(`^${n} ${n} .*"\\d+ ${n} ${n} ${n}"`));
      return true;
    },
    { intervalMs: 1_000, what: `${String(count)} pods that keep sessions` },
  );
  expect(await callForAll("read", 1)).toEqual(each(200));
});

test("a sign-out everywhere counts at every pod", async () => {
  call("web-1", "/sign-out-everywhere", { method: "POST", headers });
  await eventually(async () => {
    expect(await users()).toEqual(webs.map(() => null));
    return true;
  });
});

test("no log, metric, event or status of all this tells a session's id or tag", () => {
  const logs = ["logs", "--all-containers", "--tail=-1", "-l"];
  const said = [
    kubectl(["-n", namespace, ...logs, "spillway.dev/injected"]),
    kubectl(["-n", systemNamespace, ...logs, "app.kubernetes.io/component=operator"]),
    kubectl(["-n", namespace, "get", "events,tier", "-o", "yaml"]),
    ...[...webs, ...reliefs].map((name) => sidecarMetrics({ namespace, name })),
  ];
  expect(said).not.toContain("");
  const secrets = [headers.cookie.split("=")[1] ?? "", "many-1", "user Ann"];
  expect(secrets.filter((it) => said.join().includes(it))).toEqual([]);
});

test("sessions on disks are there again when all that keep them were deleted at once", async () => {
  openedRig().addDisks(reliefs.length);
  const kept = new SharedTier(namespace, "kept");
  kept.apply({ relief: { aging: { storage: "64Mi" } } });
  await kept.ready();
  expect(await kept.statuses("web-0", { verb: "write", to: 200 })).toEqual({ 201: 200 });
  kubectl(["-n", namespace, "delete", "pod", ...kept.reliefs, "--timeout=60s"]);
  expect(await kept.statuses("web-1", { verb: "read", to: 200 })).toEqual({ 200: 200 });
});
