/** The queue outlives its last producer, but does not keep an idle worker from being removed. */
import { beforeAll, expect, test } from "vitest";
import { apply, podTemplate } from "../program-pods.ts";
import { ends } from "../route.ts";
import { Day } from "./day.ts";
import { farNode, installOnControlNode, producers, workers } from "./workloads.ts";

beforeAll(installOnControlNode);

test.concurrent("the jobs of a Kubernetes Job are done after its end", async (context) => {
  const day = new Day(context, "job");
  await day.deploy(workers(1, 200));
  // The work takes 30 s, so the Kubernetes Job's sidecar cannot finish it within its grace period.
  const jobs = 150;
  const graceSeconds = 15;
  const program = { run: ["jobs.ts", "add", String(jobs)], labels: ends.asks, node: farNode() };
  const template = podTemplate({ ...program, graceSeconds, restartPolicy: "Never" });
  const job = { apiVersion: "batch/v1", kind: "Job", metadata: { name: "once" } };
  apply(day.namespace, [{ ...job, spec: { backoffLimit: 0, template } }]);
  await day.kubectl("wait", "job/once", "--for=condition=Complete", "--timeout=90s");
  const ids = (await day.kubectl("logs", "job/once", "-c", "app-0")).trim().split("\n");
  const unfinished = () => ids.filter((it) => !day.done().some(({ id }) => id === it));
  expect(ids).toHaveLength(jobs);
  expect(unfinished().length, "the jobs that outlive the Kubernetes Job").toBeGreaterThan(0);
  await day.until("the work on all jobs", () => unfinished().length === 0);
});

test.concurrent("a standby scales to zero while a producer runs", async (context) => {
  const targetRef = { kind: "Deployment", name: "does" };
  const scale = { targetRef, maxReplicas: 1, idleAfter: "5s", stabilization: "2s" };
  const day = new Day(context, "scale", { capability: { scale: { ...scale, minReplicas: 1 } } });
  await day.deploy(producers({ replicas: 1, run: ["facts.ts", "stay"] }), workers(1, 10));
  await day.redundant();
  await day.fill(20);
  const toZero = JSON.stringify({ spec: { scale: { minReplicas: 0 } } });
  await day.kubectl("patch", "capability/does", "--type=merge", "-p", toZero);
  await day.until("the end of the worker", () => day.pods("does").length === 0);
  await day.fill(20);
  await day.until("a new worker that does the new jobs", () => day.done().length >= 40);
  await day.expectNothingLost();
});
