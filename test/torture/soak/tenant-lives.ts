/**
 * The soak's tenants. Each stays for a quarter of the run, and then a new one replaces it, so their
 * number is level. Every second one is erased. The others undo what they have done, and the queue
 * must forget them by itself. tenant-checker.ts checks what they write to the journal.
 */
import { setMaxListeners } from "node:events";
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { Demand } from "spillway";
import { Customer, type Tasks } from "./customer.ts";
import {
  files,
  fresh,
  newTask,
  record,
  recordActivity,
  tenantsAtOnce,
  tombstoneMs,
} from "./workload.ts";

const dayMs = 86_400_000;

/** What a tenant does around its stay. A tenant that will be erased undoes nothing. */
type Story = (customer: Customer, stay: () => Promise<void>) => Promise<void>;

const flooding =
  (isUrgent: boolean): Story =>
  async (customer, stay) => {
    await stay();
    const add = (index: number) =>
      customer.add(newTask(), { cost: (index % 4) / 2, ...(isUrgent && { priority: 10 }) });
    await Promise.all(Array.from({ length: 200 }, (_, index) => add(index)));
    customer.record({ event: "flooded", isUrgent });
  };

const working: Story = async (customer, stay) => {
  await customer.addTwice(() => delay(2_000));
  await stay();
  // The erasure then meets a job that runs, or the departure leaves a dead one.
  await customer.add(newTask(customer.willBeErased ? "hang" : "reject"));
  await delay(500);
};

const configuring: Story = async (customer, stay) => {
  const { tenant } = customer;
  const given = { weight: 1 + Math.random(), maxRunning: 1, rateLimit: { perSecond: 2, burst: 1 } };
  await customer.call(() => tenant.configure(given));
  await stay();
  const { settings: found } = await customer.call(() => tenant.status());
  customer.record({ event: "settings", given, found });
  await Promise.all([customer.add(newTask(), { cost: 3 }), customer.add()]);
  if (customer.willBeErased) return;
  await customer.call(() => tenant.pause({ durationMs: 1_000 }));
  await customer.call(() => tenant.configure({}));
};

const pausing: Story = async (customer, stay) => {
  const earlier = await customer.add(newTask(), { delayMs: 2_000 });
  await customer.call(() => customer.tenant.pause({ reason: fresh() }));
  if (await customer.isStillDelayed(earlier)) customer.record({ event: "held", job: earlier });
  customer.record({ event: "held", job: await customer.add() });
  await stay();
  if (customer.willBeErased) return;
  customer.record({ event: "resuming" });
  await customer.call(() => customer.tenant.resume());
};

const scheduling: Story = async (customer, stay) => {
  const { demand } = customer;
  const key = { tenant: customer.name, uniqueKey: "each-minute" };
  const schedule = () => demand.add(newTask(), { ...key, cron: "* * * * *" });
  const id = `schedule of ${customer.name}`;
  await customer.call(schedule);
  customer.acknowledged(id);
  await stay();
  const { jobs } = await customer.call(() => demand.list({ ...key, isSchedule: true }));
  if (jobs.length === 1) record({ type: "found", id });
  await customer.call(schedule);
  await customer.add(newTask(), { delayMs: 2_000 });
  if (!customer.willBeErased) await customer.call(() => demand.cancelMany(key));
};

const stories = [working, configuring, pausing, working, configuring, pausing, scheduling];

/** One add races with the erasure, and one follows it. Neither may leave a job. */
async function eraseBesideAdds(customer: Customer): Promise<void> {
  const erase = () => customer.call(() => customer.tenant.erase());
  const options = { tenant: customer.name, delayMs: dayMs };
  const addLate = () => customer.demand.add(newTask(), options).catch(() => undefined);
  const endsAtMs = Date.now() + tombstoneMs;
  await Promise.all([erase(), addLate()]);
  await addLate();
  // A fault may have held up an add until the tombstone had ended.
  if (Date.now() >= endsAtMs) await erase();
}

async function live(customer: Customer, story: Story, stay: () => Promise<void>): Promise<void> {
  customer.record({ event: "arrived" });
  // This job keeps the tenant in the queue, and must outlast every fault of its stay.
  const task = newTask();
  const standing = await customer.add(task, { delayMs: dayMs });
  if (customer.willBeErased) customer.acknowledged(task.id);
  await story(customer, stay);
  if (await customer.isStillDelayed(standing)) record({ type: "found", id: task.id });
  if (customer.willBeErased) {
    await eraseBesideAdds(customer);
    customer.record({ event: "erased", atMs: Date.now() });
    await customer.recordJobs();
    // A worker that ran one of the jobs tries to store its result meanwhile.
    await delay(2_000);
    await customer.recordJobs();
  } else {
    // An add that was repeated after its key had expired has made a second job with this key.
    const filter = { tenant: customer.name, idempotencyKey: task.id };
    await customer.call(() => customer.demand.cancelMany(filter));
  }
  customer.record({ event: "gone" });
  recordActivity(`${customer.store} tenants`);
}

/** Lets tenants come and go on the Demand `STORE-tenants`, until the load ends. */
export function serveTenants(store: string, minutes: number): void {
  const demand: Tasks = new Demand(`${store}-tenants`);
  const count = tenantsAtOnce(minutes);
  const stayMs = (minutes * 60_000) / 4;
  const stopping = new AbortController();
  const { signal } = stopping;
  setMaxListeners(0, signal);
  setInterval(() => existsSync(files.stop) && stopping.abort(), 1_000);
  const startMs = performance.now();
  // When the load ends, they leave one after the other.
  const waitUntil = (sinceStartMs: number) =>
    delay(Math.max(1, startMs + sinceStartMs - performance.now()), undefined, { signal }).catch(
      () => delay(Math.random() * count * 60),
    );
  const keepReplacing = async (index: number): Promise<void> => {
    // With an odd number, floods that are erased and floods that run take turns.
    const story = index % 101 === 0 ? flooding(index % 2 === 0) : stories[index % stories.length];
    // Departures have evenly spread times. Otherwise those that a fault has held up would come as
    // one wave for the rest of the run.
    const firstDepartureMs = (index / count) * stayMs;
    await waitUntil(0.8 * firstDepartureMs);
    let erased: Customer | undefined;
    for (let number = 0; !signal.aborted; number += 1) {
      const customer = new Customer(store, demand, (index + number) % 2 === 1);
      await live(customer, story ?? working, () => waitUntil(firstDepartureMs + number * stayMs));
      // A failover may have brought back the jobs of the tenant before.
      await erased?.recordJobs();
      erased = customer.willBeErased ? customer : undefined;
    }
  };
  recordActivity(`${store} tenants`);
  for (let index = 0; index < count; index += 1) void keepReplacing(index);
}
