/**
 * Queues outlive their pods. Waiting and running jobs survive a rollout of the producers, and no
 * job runs twice.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { installChart, optedInNamespace, rolledOut } from "../installed.ts";
import { kubectl, spillway } from "../pod-cluster.ts";
import { apply, applyPrograms } from "../program-pods.ts";
import { asksDeployment, Producers, worker, workerLines } from "../producers.ts";
import { applyRoute, send } from "../route.ts";

const namespace = "queues";
/** With the one that runs as many as a queue takes. */
const waitingJobs = 9_999;
const longWorkMs = 60_000;

const producers = new Producers(namespace);

beforeAll(async () => {
  installChart();
  await eventually(() => spillway(["check"]), { timeoutMs: 60_000, intervalMs: 300 });
  optedInNamespace(namespace);
  applyPrograms(namespace);
  applyRoute(namespace, { lease: { maxRuntime: "5m" } });
  apply(namespace, [asksDeployment(2), worker("does-long", longWorkMs)]);
  rolledOut(namespace, ["asks"]);
});

afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

test("a rollout of the producers loses none of 10,000 jobs, and interrupts no work", {
  timeout: 400_000,
}, async () => {
  const before = producers.pod();
  const long = send(namespace);
  const waiting = { timeoutMs: 60_000, intervalMs: 500 };
  await eventually(
    () => {
      expect(producers.look(before, [long])).toEqual({ running: 1 });
      return true;
    },
    { ...waiting, what: "the long job at its worker" },
  );
  const ids = await producers.add(before, waitingJobs);
  expect(new Set(ids).size).toBe(waitingJobs);

  kubectl(["-n", namespace, "rollout", "restart", "deployment/asks"]);
  rolledOut(namespace, ["asks"]);
  const after = await eventually(() => producers.pod([before]), waiting);
  await eventually(
    () => {
      expect(producers.look(after, ids)).toEqual({ ready: waitingJobs });
      return true;
    },
    { ...waiting, what: "all waiting jobs in pods that go on" },
  );

  const workers = ["does-1", "does-2", "does-3"];
  apply(
    namespace,
    workers.map((it) => worker(it, 1)),
  );
  await eventually(
    () => {
      expect(producers.look(after, [...ids, long])).toEqual({ done: waitingJobs + 1 });
      return true;
    },
    { timeoutMs: 300_000, intervalMs: 10_000, what: "an outcome of each job" },
  );
  const lines = Map.groupBy(
    [...workers, "does-long"].flatMap((it) => workerLines(namespace, it)),
    ({ id }) => id,
  );
  expect(lines.size, "jobs that somebody worked on").toBe(waitingJobs + 1);
  const repeated = [...lines.values()].filter(
    (some) => some.filter(({ what }) => what === "taken").length > 1,
  );
  expect(repeated, "jobs that were worked on twice").toEqual([]);
});
