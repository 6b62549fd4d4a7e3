import { describe, expect, test } from "vitest";
import { Semaphore, type SemaphoreOptions } from "../../../runtime/semaphore.ts";
import { FakeTime } from "../../support/fake-time.ts";

/** A semaphore whose only permit is taken until `finish` is called. */
function busy(options: Partial<SemaphoreOptions> = {}) {
  const semaphore = new Semaphore({ permits: 1, ...options });
  const { promise, resolve } = Promise.withResolvers<undefined>();
  void semaphore.run(() => promise);
  return { semaphore, finish: () => resolve(undefined) };
}

const never = (): Promise<never> => Promise.reject(new Error("this task must not start"));

describe("a semaphore", () => {
  test("runs a burst in order, and never more tasks at once than it has permits", async () => {
    const semaphore = new Semaphore({ permits: 3 });
    const started: number[] = [];
    let running = 0;
    let mostRunning = 0;
    const numbers = Array.from({ length: 20 }, (_, index) => index);
    const task = async (index: number): Promise<void> => {
      started.push(index);
      mostRunning = Math.max(mostRunning, ++running);
      await Promise.resolve();
      running -= 1;
    };
    await Promise.all(numbers.map((index) => semaphore.run(() => task(index))));
    expect({ started, mostRunning }).toEqual({ started: numbers, mostRunning: 3 });
  });

  test("passes on the permit of a task that throws", async () => {
    const semaphore = new Semaphore({ permits: 1 });
    const failing = semaphore.run(() => Promise.reject(new Error("failed")));
    const next = semaphore.run(() => Promise.resolve(1));
    await expect(failing).rejects.toThrow("failed");
    expect(await next).toEqual({ type: "done", value: 1 });
  });

  test("refuses a task when its queue is full", async () => {
    const { semaphore, finish } = busy({ maxWaiting: 1 });
    const waiting = semaphore.run(() => Promise.resolve(1));
    expect(await semaphore.run(never)).toEqual({ type: "queueFull" });
    finish();
    expect(await waiting).toEqual({ type: "done", value: 1 });
  });

  test("never starts a task that has timed out or was aborted", async () => {
    const timers = new FakeTime();
    const { semaphore, finish } = busy({ deadline: { maxWaitMs: 100, timers } });
    const controller = new AbortController();
    const left = semaphore.run(never, controller.signal);
    const late = semaphore.run(never);
    controller.abort();
    await timers.elapse(100);
    finish();
    expect(await Promise.all([left, late])).toEqual([{ type: "aborted" }, { type: "timedOut" }]);
  });
});
