/**
 * A pod stops taking jobs as soon as it is deleted, and finishes its running jobs. A killed sidecar
 * restarts with a newer incarnation and the same socket.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { sidecarName } from "../../../operator/injection/index.ts";
import { eventually } from "../../support/eventually.ts";
import { runInside } from "../inside-pod.ts";
import { installChart, optedInNamespace } from "../installed.ts";
import { kubectl, kubectlAside, openedRig, spillway } from "../pod-cluster.ts";
import { containerOf, inPhase, readPod } from "../pod-object.ts";
import { apply, applyPrograms, programPod } from "../program-pods.ts";
import type { WorkerLine } from "../programs/worker.ts";
import { applyRoute, demandOf, ends, send } from "../route.ts";

const namespace = "lifecycle";
const asks = { namespace, name: "asks-0" };
const endMs = 8_000;
const tokenFile = "/run/spillway/token";

const waiting = { timeoutMs: 60_000, intervalMs: 300 } as const;

function worker(name: string): object {
  const env = { CAPABILITY: "does", WORK_MS: "3000", END_MS: String(endMs) };
  return programPod(name, { run: ["worker.ts"], labels: ends.does, env });
}

const workerLog = ["-n", namespace, "logs", "does-0", "-c", "app-0"];

/** What a worker told in its log. */
function linesOf(text: string): readonly WorkerLine[] {
  const lines = text.split("\n").filter((it) => it.startsWith("{"));
  return lines.map((it) => JSON.parse(it) as WorkerLine);
}

/** Waits until `asks-0` has a worker that would take a job. */
async function provided(): Promise<void> {
  await eventually(
    () => {
      const credit = demandOf(asks)?.workers.map((it) => it.credit) ?? [];
      expect(Math.max(...credit)).toBeGreaterThan(0);
      return true;
    },
    { ...waiting, what: "a worker with credit" },
  );
}

beforeAll(async () => {
  installChart();
  await eventually(() => spillway(["check"]), waiting);
  optedInNamespace(namespace);
  applyPrograms(namespace);
  applyRoute(namespace);
  const annotations = { "spillway.dev/http-port": "8099" };
  const asking = programPod(asks.name, {
    run: ["facts.ts", "stay"],
    labels: ends.asks,
    annotations,
    graceSeconds: 5,
  });
  apply(namespace, [asking, worker("does-0")]);
  await inPhase(asks, "Running");
  await provided();
});

afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

test("the drain begins when the pod is deleted, long before its application exits", async () => {
  // The log goes with the pod.
  const wholeLog = kubectlAside([...workerLog, "--follow"]);
  const held = send(namespace);
  const begun = (): WorkerLine => {
    const line = linesOf(kubectl(workerLog)).find(({ what }) => what === "taken");
    if (line === undefined) throw new Error("nothing is taken yet");
    return line;
  };
  expect((await eventually(begun, waiting)).id).toBe(held);

  // What the watcher sees is stamped where it is seen, since each look is a kubectl of its own.
  kubectl(["-n", namespace, "delete", "pod", "does-0", "--wait=false"]);
  await eventually(
    () => {
      const credit = demandOf(asks)?.workers.map((it) => it.credit) ?? [];
      expect(credit.filter((it) => it > 0)).toEqual([]);
      return true;
    },
    { intervalMs: 100, what: "no credit" },
  );
  const seenAtMs = Date.now();
  const later = [send(namespace), send(namespace)];

  const lines = linesOf(await wholeLog);
  const when = (what: WorkerLine["what"]): number =>
    lines.find((it) => it.what === what)?.atMs ?? Number.NaN;
  expect(seenAtMs, "before the application had ended").toBeLessThan(when("ended"));
  // A timer can come a millisecond early by the wall clock.
  expect(when("ended") - when("told to end")).toBeGreaterThanOrEqual(endMs - 1);
  expect(lines.filter(({ what }) => what === "taken").map(({ id }) => id)).toEqual([held]);
  expect(lines.find(({ what }) => what === "done")).toMatchObject({ id: held, status: 200 });

  apply(namespace, [worker("does-1")]);
  for (const id of [held, ...later]) {
    await eventually(
      () => {
        expect(answerAbout(id)).toMatchObject({ state: "done", attempts: { failed: 0 } });
        return true;
      },
      { ...waiting, what: `the outcome of ${id}` },
    );
  }
});

/** What must stay, or grow, over a restart. */
function kept(): { readonly incarnation: number; readonly token: string } {
  const readFile = (file: string): string =>
    `console.log(require("node:fs").readFileSync("${file}", "utf8"))`;
  const incarnation = runInside(asks, sidecarName, readFile("/var/lib/spillway/incarnation"));
  return {
    incarnation: Number(incarnation),
    token: runInside(asks, "app-0", readFile(tokenFile)).trim(),
  };
}

test("a killed sidecar restarts with a newer incarnation and the same socket and token", async () => {
  const before = kept();
  await eventually(() => demandOf(asks)?.replication?.isRedundant, {
    ...waiting,
    what: "a backup",
  });
  const id = send(namespace);
  const pod = readPod(asks);
  const { containerID = "", restartCount } = containerOf(pod, sidecarName);
  openedRig().killContainer(pod.spec.nodeName, containerID);
  await eventually(
    () => {
      const now = containerOf(readPod(asks), sidecarName);
      expect(now.restartCount).toBe(restartCount + 1);
      expect(now.state.running).toBeDefined();
      return true;
    },
    { ...waiting, what: "the restart" },
  );
  await provided();
  const after = kept();
  expect(after.incarnation).toBeGreaterThan(before.incarnation);
  expect(after.token).toBe(before.token);
  // A worker was the backup. The response is QUEUE_AWAY until it has taken over.
  const answer = await eventually(() => {
    const told = answerAbout(id);
    expect(told).not.toMatchObject({ code: "QUEUE_AWAY" });
    return told;
  }, waiting);
  expect(answer).toMatchObject({ id });
  expect(containerOf(readPod(asks), "app-0").restartCount, "the application goes on").toBe(0);
  expect(spillway(["send", "-n", namespace, "asks", "{}", "--wait"])).toContain("done");
});

/** What the application of `asks-0` is told of a job. */
function answerAbout(id: string): unknown {
  const code = `import("/programs/call.ts").then(({ call }) => call({ path: "/v1/jobs/${id}" }))
    .then(({ body }) => console.log(JSON.stringify(body)))`;
  return JSON.parse(runInside(asks, "app-0", code));
}
