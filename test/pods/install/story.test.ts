/**
 * Follows the installation in examples/kind/up.sh exactly: `helm install`, a namespace label,
 * `kubectl apply`, a port forward and an upload. It checks the output of kubectl and `spillway` at
 * each step. Then workers are killed, a user signs in, and the chart is uninstalled. The tests
 * depend on each other, and run in order.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import sharp from "sharp";
import { drawPlain, samples } from "../../../examples/thumbnails/draw-samples.ts";
import { eventually } from "../../support/eventually.ts";
import { skipAfterFailure } from "../skip-after-failure.ts";
import { allWell } from "../example-pods.ts";
import { removeResources, uninstallChart } from "../installed.ts";
import { problemsIn } from "../observed-symptoms.ts";
import { kubectl, openedRig, read, spillway, systemNamespace } from "../pod-cluster.ts";
import { PortForward } from "../port-forward.ts";
import { quickStartCommands, runCommand } from "../quick-start.ts";
import { Uploads } from "../uploads.ts";

const namespace = "thumbnails";
const forest = samples[1] ?? expect.fail("there is no sample");

interface Listed<T> {
  readonly items: readonly T[];
}

interface PodObject {
  readonly metadata: { readonly name: string; readonly labels: Readonly<Record<string, string>> };
  readonly spec: { readonly nodeName: string };
}

const commands = quickStartCommands();
let forward: PortForward | undefined;
let startedMs = 0;

/** Says what happened, for whoever reads the output. */
function tell(line: string): void {
  process.stdout.write(`story: ${line}\n`);
}

beforeAll(() => {
  uninstallChart();
  removeResources();
  kubectl(["delete", "namespace", namespace, "--ignore-not-found", "--wait", "--timeout=100s"]);
  startedMs = performance.now();
});

/** Runs the quick start's next command, which must begin so. */
function next(beginning: string): string {
  const command = commands.shift() ?? "";
  expect(command.startsWith(beginning), `"${command}" should begin with ${beginning}`).toBe(true);
  return runCommand(command);
}

afterAll(() => {
  forward?.close();
});

skipAfterFailure();

test("helm install starts the operator, pods can be created, and spillway check passes", async () => {
  next("helm install");
  const pods = read<Listed<PodObject>>(["pods", "-n", systemNamespace]).items;
  expect(new Set(pods.map(({ spec }) => spec.nodeName)).size, "one operator on each node").toBe(2);
  tell(`helm install: ${Math.round(performance.now() - startedMs).toString()} ms`);
  const probe = ["run", "probe", "--image=none", "--labels=spillway.dev/inject=true"];
  const injected = "jsonpath={.metadata.labels.spillway\\.dev/injected}";
  expect(kubectl([...probe, "--dry-run=server", "-o", injected]), "a pod at once").toBe("true");
  // Pods that an earlier file deletes may still be there.
  await eventually(() => spillway(["check"]), { intervalMs: 500 });
});

test("kubectl apply gives every pod a sidecar, and kubectl get lists the Demand", () => {
  next("kubectl create namespace thumbnails");
  next("kubectl label namespace thumbnails spillway.dev/inject=true");
  next("kubectl apply");
  const early = kubectl(["-n", namespace, "get", "demands"]);
  // Until the operator has written a status, the column READY is empty, and the store comes first.
  expect(early).toMatch(/thumbnails +(False|Unknown|Memory)/);
  next("kubectl rollout status");
  const pods = read<Listed<PodObject>>(["pods", "-n", namespace]).items;
  expect(pods.map(({ metadata }) => metadata.labels["spillway.dev/injected"])).toEqual(
    // Two web pods, three workers, three that keep sessions.
    Array.from({ length: 8 }, () => "true"),
  );
  expect(new Set(pods.map(({ spec }) => spec.nodeName)).size, "nodes").toBe(2);
});

/** Address of the web program, through the port forward. */
function webUrl(): string {
  return forward?.url ?? expect.fail("there is no port forward");
}

test("an upload through a port forward comes back as a thumbnail", async () => {
  next("kubectl wait");
  const shown = next("kubectl get -n thumbnails demands,capabilities");
  tell(shown);
  expect(commands, "what is left").toEqual([]);
  forward = await PortForward.open(namespace, "service/web", 80);
  const image = await drawPlain(forest);
  const answer = await fetch(`${webUrl()}/thumbnails?width=128`, {
    method: "POST",
    body: new Uint8Array(image),
  });
  expect(answer.status, await answer.clone().text()).toBe(200);
  const { width, format } = await sharp(await answer.bytes()).metadata();
  expect({ width, format }).toEqual({ width: 128, format: "webp" });
  expect(answer.headers.get("thumbnail-made-by")).toMatch(/^worker-/);
  const tookMs = Math.round(performance.now() - startedMs);
  tell(`helm install → first thumbnail: ${tookMs.toString()} ms`);
});

test("kubectl get shows the Demand and the Capability as Serving", async () => {
  await eventually(
    () => {
      const shown = kubectl(["-n", namespace, "get", "demands,capabilities"]);
      expect(shown).toMatch(/demand\S+ +True +Serving/);
      expect(shown).toMatch(/capability\S+ +True +Serving/);
      return true;
    },
    { intervalMs: 200 },
  );
});

test("spillway status, kubectl describe and spillway explain report a healthy example", async () => {
  // Pods that keep sessions are the last that are ready.
  await eventually(
    () => {
      // Two nodes are too few for three replicas, and nothing else is wrong.
      const problems = problemsIn(namespace).filter(({ text }) => !text.includes("TooFewMachines"));
      expect(problems).toEqual([]);
      return true;
    },
    { intervalMs: 500 },
  );
  const request = JSON.stringify({
    // An argument of a program may have 128 KiB.
    image: Buffer.from(await drawPlain(forest)).toString("base64"),
    width: 64,
  });
  const sent = spillway(["send", "-n", namespace, "thumbnails", request, "--wait"]);
  expect(sent).toContain("madeBy");
  await eventually(
    () => {
      const described = kubectl(["-n", namespace, "describe", "demand", "thumbnails"]);
      expect(described).toMatch(/Reason: +Serving/);
      expect(described).toMatch(/Primary:[^]*Pod: +web-/);
      return true;
    },
    { intervalMs: 500 },
  );
});

test("a job waits without workers, explain reports why, and it finishes when they return", async () => {
  kubectl(["-n", namespace, "scale", "deployment/worker", "--replicas=0"]);
  await eventually(
    () => {
      const shown = kubectl(["-n", namespace, "get", "demand", "thumbnails"]);
      expect(shown).toMatch(/False +NoWorkers/);
      return true;
    },
    { intervalMs: 500 },
  );
  const request = JSON.stringify({ image: "", width: 64 });
  const id = JSON.parse(spillway(["send", "-n", namespace, "thumbnails", request])).id;
  expect(spillway(["explain", "-n", namespace, id])).toContain("no worker is connected");
  kubectl(["-n", namespace, "scale", "deployment/worker", "--replicas=3"]);
  await eventually(
    () => {
      expect(spillway(["explain", "-n", namespace, id])).toMatch(/done|dead/);
      return true;
    },
    { intervalMs: 500 },
  );
});

test("every upload gets its thumbnail although workers are killed", {
  timeout: 300_000,
}, async () => {
  const uploads = new Uploads({ url: webUrl(), atOnce: 3, withinMs: 90_000, seed: 1 });
  try {
    await eventually(() => uploads.ended >= 3, { what: "the first uploads" });
    const workers = (await allWell(namespace, 60_000)).filter(({ role }) => role === "worker");
    for (const { node, containerIds } of workers.slice(0, 2)) {
      openedRig().killContainer(node, containerIds.get("worker") ?? expect.fail("no container"));
    }
    const enough = uploads.counts.sent + 6;
    await eventually(() => uploads.ended >= enough, {
      timeoutMs: 90_000,
      what: "uploads after it",
    });
  } finally {
    await uploads.stop();
  }
  const { sent, answered, losses } = uploads.counts;
  expect({ answered, losses }).toEqual({ answered: sent, losses: [] });
  await eventually(async () => {
    const after = await allWell(namespace, 60_000);
    const restarts = after.filter(({ role }) => role === "worker").map((it) => it.restarts);
    expect(restarts.toSorted()).toEqual([0, 1, 1]);
    return true;
  });
});

test("a user who signs in at one process of a web pod is signed in at the other", async () => {
  const ask = async (path: string, init: RequestInit): Promise<Response> =>
    await fetch(`${webUrl()}${path}`, init);
  const signedIn = await ask("/sign-in", { method: "POST", body: "Ann" });
  const headers = {
    cookie: signedIn.headers.get("set-cookie")?.split(";")[0] ?? expect.fail("no cookie"),
    connection: "close",
  };
  const users = new Set<unknown>();
  const processes = new Set<unknown>();
  await eventually(async () => {
    const answer = (await (await ask("/user", { headers })).json()) as Record<string, unknown>;
    users.add(answer["user"]);
    processes.add(answer["process"]);
    return processes.size === 2;
  });
  expect([...users]).toEqual(["Ann"]);
});

test("helm uninstall removes the operator, and leaves resources and running programs", async () => {
  uninstallChart();
  await eventually(
    () => read<Listed<PodObject>>(["pods", "-n", systemNamespace]).items.length === 0,
    {
      what: "the end of the operator's pods",
    },
  );
  expect(kubectl(["-n", namespace, "get", "demands", "-o", "name"])).toContain("/thumbnails");
  const body = new Uint8Array(await drawPlain(forest));
  const answer = await fetch(`${webUrl()}/thumbnails?width=64`, { method: "POST", body });
  expect(answer.status, await answer.clone().text()).toBe(200);
});
