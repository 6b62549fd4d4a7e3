/** The calls that change many jobs, and pauses. */
import { expect } from "vitest";
import { hourMs, refusalOf, reject, Subject } from "./rig/scenario.ts";

export const changes = new Subject("changes");

changes.scenario("cancelMany ends the open jobs of its filter, the oldest first", async (queue) => {
  await queue.addEnded({ reject }, { kind: "mail" });
  await queue.pause();
  const add = () => queue.add({}, { kind: "mail" });
  const first = await add();
  const second = await add();
  const third = await add();
  const fourth = await add();
  const delayed = await queue.add({}, { delayMs: hourMs });
  await queue.add();
  expect(await queue.cancelMany({ kind: "mail" }, { limit: 0 })).toEqual({ changed: 0 });
  expect(await queue.cancelMany({ kind: "mail" }, { limit: 2 })).toEqual({ changed: 2 });
  expect(await queue.cancelMany({ ids: [first, fourth] })).toEqual({ changed: 1 });
  expect(await queue.cancelMany({ state: "delayed" })).toEqual({ changed: 1 });
  expect(await queue.ids({ state: "cancelled" })).toEqual([first, second, fourth, delayed]);
  expect(await queue.cancelMany({ kind: "", all: true })).toEqual({ changed: 1 });
  expect(await queue.cancelMany({ all: true })).toEqual({ changed: 1 });
  expect(await queue.result(third)).toEqual({ system: "CANCELLED" });
});

changes.scenario("cancelMany stops a running job", { needs: ["running jobs"] }, async (queue) => {
  const id = await queue.add({ hang: true });
  await queue.seen("started", id);
  expect(await queue.cancelMany({ all: true })).toEqual({ changed: 1 });
  await queue.seen("cancelled", id);
});

changes.scenario("redriveMany runs dead jobs again, with all their attempts", async (queue) => {
  await queue.addEnded();
  await queue.addEnded({ reject });
  const id = await queue.addEnded({ failures: 2 }, { maxAttempts: 2 });
  const redriven = await queue.redriveMany({ code: "NOT_YET" });
  expect(redriven).toEqual({ changed: 1, skipped: 0, isFull: false });
  await queue.reaches(id, "dead");
  expect(queue.events("started", id).map(({ attempt }) => attempt)).toEqual([1, 2, 1, 2]);
  expect(await queue.redriveMany({ all: true })).toMatchObject({ changed: 2 });
});

changes.scenario(
  "redriveMany cuts the delay of a retry only if asked, and no other",
  async (queue) => {
    const delayed = await queue.add({}, { delayMs: hourMs });
    await queue.addEnded({ reject }, { kind: "mail" });
    const retried = await queue.add({ failures: 1, retryMs: hourMs });
    await queue.reaches(retried, "delayed");
    expect(await queue.redriveMany({ ids: [retried] })).toMatchObject({ changed: 0 });
    expect(await queue.redriveMany({ state: "delayed" })).toMatchObject({ changed: 1 });
    await queue.reaches(retried, "done");
    expect(await queue.ids({ state: "delayed" })).toEqual([delayed]);
  },
);

changes.scenario("discardMany deletes dead jobs, and no others", async (queue) => {
  const kept = [await queue.addEnded({}, { kind: "mail" }), await queue.addEnded({ reject })];
  const id = await queue.addEnded({ reject }, { kind: "mail" });
  expect(await queue.discardMany({ kind: "mail" })).toEqual({ changed: 1 });
  expect([await queue.ids(), await queue.lookup(id)]).toEqual([kept, undefined]);
  expect(await queue.counts()).toEqual({ done: 1, dead: 1 });
  const system = queue.has("dropped outcomes") ? "OUTCOME_DROPPED" : "UNKNOWN_JOB";
  expect([await queue.result(id), await queue.cancel(id)]).toEqual([{ system }, false]);
});

changes.scenario("a doubtful change is refused, and changes nothing", async (queue) => {
  await queue.addEnded({ reject });
  await queue.add({}, { delayMs: hourMs });
  const calls = [
    () => queue.cancelMany({}),
    () => queue.cancelMany({ all: false }),
    () => queue.cancelMany({ kind: "" }),
    () => queue.cancelMany({ state: "delayed", tenant: "" }),
    () => queue.cancelMany({ state: "dead" }),
    () => queue.cancelMany({ all: true }, { limit: -1 }),
    () => queue.redriveMany({}),
    () => queue.redriveMany({ state: "ready" }),
    () => queue.redriveMany({ state: "delayed" }, { restart: true }),
    () => queue.discardMany({}),
    () => queue.discardMany({ state: "done" }),
  ];
  for (const call of calls) expect(await refusalOf(call()), String(call)).toBe("INVALID_ARGUMENT");
  expect(await queue.counts()).toEqual({ dead: 1, delayed: 1 });
});

changes.scenario("a pause holds a job back until it is lifted", async (queue) => {
  await queue.addEnded();
  expect([await queue.pause(), await queue.pause()]).toEqual([true, false]);
  const id = await queue.add();
  await queue.wait(300);
  expect(await queue.counts()).toEqual({ done: 1, ready: 1 });
  expect([await queue.resume(), await queue.resume()]).toEqual([true, false]);
  expect(await queue.result(id)).toEqual({ result: null });
});
