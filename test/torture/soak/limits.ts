/**
 * One tenant after the other takes the Demand `STORE-limits` to its limits. In memory that has
 * room for few jobs and keys. PostgreSQL has no such limits, and must take all.
 */
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { Demand, type JobOptions } from "spillway";
import { Customer, type Tasks } from "./customer.ts";
import { files, fresh, keyAgeMs, limits, newTask, record, type Task } from "./workload.ts";

async function pauseDemand(customer: Customer): Promise<void> {
  await customer.call(() => customer.demand.pause());
  customer.record({ event: "pausedDemand" });
  customer.record({ event: "held", job: await customer.add(newTask(), { priority: 10 }) });
  await delay(2_000);
  customer.record({ event: "resuming" });
  await customer.call(() => customer.demand.resume());
}

/** Adds one job at a time, and awaits its end. @returns their ids, up to the first refusal. */
async function fill(customer: Customer, what: keyof typeof limits, act: Task["act"]) {
  const ids: string[] = [];
  while (ids.length <= limits[what]) {
    const options: JobOptions = {
      tenant: customer.name,
      ...(what === "keys" && { idempotencyKey: fresh() }),
    };
    const job = await customer.call(() =>
      customer.demand.add(newTask(act), options).catch((error: Error & { code?: string }) => {
        if (error.code !== "QUEUE_FULL") throw error;
      }),
    );
    if (job === undefined) break;
    ids.push(job.id);
    await job.result().catch(() => undefined);
  }
  const wasRefused = ids.length <= limits[what];
  const hasLimits = customer.store !== "postgres";
  if (wasRefused === hasLimits) customer.record({ event: "filled", what });
  return ids;
}

async function fillDeadLetters(customer: Customer): Promise<void> {
  const { demand, name: tenant } = customer;
  for (const id of await fill(customer, "dead", "reject")) customer.acknowledged(id);
  const { jobs } = await customer.call(() => demand.list({ tenant }, { limit: 100 }));
  for (const { id } of jobs) record({ type: "found", id });
  await customer.call(() => demand.discardMany({ tenant }));
}

export async function reachLimits(store: string): Promise<void> {
  const demand: Tasks = new Demand(`${store}-limits`);
  while (!existsSync(files.stop)) {
    const customer = new Customer(store, demand, false);
    await pauseDemand(customer);
    await fillDeadLetters(customer);
    await customer.addTwice(() => fill(customer, "keys", "plain"));
    await delay(keyAgeMs);
  }
}
