/** The rules and the steps that the scenarios of schedules share. */
import type { JobOptions } from "../../../clients/typescript/index.ts";
import type { Task } from "./driver.ts";
import type { Queue } from "./queue.ts";
import { hourMs } from "./scenario.ts";

export const minuteMs = 60_000;
export const uniqueKey = "report";
export const minutely = { uniqueKey, cron: "* * * * *" };
/** Its time comes once in four years, so no scenario on a real clock meets it. */
export const rare = { uniqueKey, cron: "0 0 29 2 *" };
export const onClock = { needs: ["clock"] } as const;
export const onWallClock = { needs: ["clock", "a wall clock"] } as const;
export const inSql = { needs: ["clock", "sql"] } as const;
export const isSchedule = true;

/** The next full minute, which is about 2 s after the start of a scenario on the clock. */
export function nextMinute(queue: Queue): Date {
  return new Date((Math.floor(queue.nowEpochMs / minuteMs) + 1) * minuteMs);
}

/** Waits until a little after the next full minute. @returns that minute, as a worker sees it. */
export async function passMinute(queue: Queue): Promise<string> {
  const time = nextMinute(queue);
  await queue.wait(time.getTime() - queue.nowEpochMs + 500);
  return time.toISOString();
}

export function startedTimes(queue: Queue): (string | undefined)[] {
  return queue.events("started").map(({ scheduledAt }) => scheduledAt);
}

/** Adds a schedule, and waits until the queue has given it its time. */
export async function addSchedule(queue: Queue, task: Task, options: JobOptions): Promise<string> {
  const id = await queue.add(task, options);
  await queue.until(async () => {
    const schedule = (await queue.lookup(id))?.schedule;
    return schedule?.cron === options.cron && schedule?.next !== undefined;
  });
  return id;
}

/** Lets a schedule add a run now. */
export async function redrive(queue: Queue, id: string): Promise<void> {
  const filter = { state: "delayed", isSchedule, ids: [id] } as const;
  await queue.until(async () => (await queue.redriveMany(filter)).changed === 1);
}

export function waitingRun(queue: Queue): Promise<string> {
  return queue.until(async () => (await queue.ids({ isSchedule: false, state: "ready" }))[0]);
}

/** A run with this task waits an hour for its retry. */
export const failing = { failures: 1, retryMs: hourMs };
