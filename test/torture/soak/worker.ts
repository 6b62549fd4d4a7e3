/** The soak's worker. If it has a port, it also takes pushed jobs. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";
import { Capability, Demand, RejectError, RetryableError, type WorkContext } from "spillway";
import { stores, fresh, record, recordActivity, type Task } from "./workload.ts";

async function run({ id, act }: Task, job: WorkContext, children: Demand<Task, string>) {
  if (act === "fail" && job.attempt === 1) throw new Error(fresh());
  if (act === "hold" && job.pauses === 0) {
    throw new RetryableError("BUSY", fresh(), { pauseTenantMs: 1_000 });
  }
  if (act === "stop" && job.pauses === 0) {
    throw new RetryableError("DOWN", fresh(), { pauseDemandMs: 300 });
  }
  if (act === "hang" && !job.signal.aborted) await once(job.signal, "abort");
  if (act === "steps") {
    await job.step(`before-${id}`, fresh);
    await job.sleep("rest", 1_000);
    await job.step(`after-${id}`, fresh);
  }
  if (act === "batch") {
    const acts = ["plain", "fail", "reject"] as const;
    const tasks = acts.map((it): Task => ({ id: `${id}/${it}`, act: it }));
    await job.batch(id, children, tasks, () => ({ tenant: fresh() }));
    const store = children.name.replace(/-.*/, "");
    for (const child of tasks) record({ type: "acknowledged", store, id: child.id });
  }
  record({ type: "ran", id });
  if (act === "reject") throw new RejectError(fresh().toUpperCase(), fresh());
  return fresh();
}

async function onPush(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { id, act } = (await json(request)) as Task;
  record({ type: "ran", id });
  if (act === "hang") return;
  response.writeHead(act === "reject" ? 422 : 200, { "content-type": "application/json" });
  response.end(JSON.stringify(fresh()));
}

for (const store of Object.keys(stores)) {
  const children = new Demand<Task, string>(`${store}-children`);
  for (const name of [store, children.name]) {
    void new Capability<Task, string>(name, (task, job) => {
      // The other worker would hide that this one gets no more jobs.
      if (name === store) recordActivity(`${store} work`);
      return run(task, job, children);
    });
  }
  for (const name of [`${store}-tenants`, `${store}-limits`]) {
    void new Capability<Task, string>(name, (task, job) => {
      const { id, tenant = "", scheduledAt } = job;
      const scheduledAtMs = scheduledAt?.getTime();
      record({ type: "tenant", store, tenant, event: "started", job: id, scheduledAtMs });
      return run(task, job, children);
    });
  }
}

const port = process.env["PORT"];
if (port !== undefined) {
  createServer((request, response) => {
    onPush(request, response).catch(() => response.destroy());
  }).listen(Number(port), "127.0.0.1");
}
