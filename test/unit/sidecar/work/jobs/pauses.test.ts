import { expect, test } from "vitest";
import { FailingOver } from "../queue-steps.ts";

const setPaused = ({ rig }: FailingOver, isPaused: boolean) =>
  rig.call({ type: "admin", request: { case: "setPaused", value: isPaused } });
const reportOf = ({ rig }: FailingOver) => rig.queue.report(rig.nowMs);

test("a pause stops grants, changes no job, and says whether it has changed anything", () => {
  const queue = new FailingOver();
  const { rig, worker } = queue;
  rig.add();
  queue.take();
  const changes = [setPaused(queue, true), setPaused(queue, true)];
  expect(changes).toMatchObject([{ response: { value: true } }, { response: { value: false } }]);
  expect(worker.complete().state).toBe("done");
  const waiting = rig.add();
  worker.credit(1);
  expect(rig.queue.explain(waiting, rig.nowMs)?.reasons).toContainEqual({
    code: "PAUSED",
    by: "call",
  });
  expect(setPaused(queue, false)).toMatchObject({ response: { value: true } });
  expect(rig.job(waiting).state).toBe("running");
});

test("a pause and its time survive a tenant's resume and a failover, and so does its end", () => {
  const queue = new FailingOver();
  queue.rig.add();
  setPaused(queue, true);
  const pauses = [{ by: "call", since: new Date(queue.rig.nowMs).toISOString() }];
  queue.rig.resumeTenant();
  queue.rig.elapse(5_000);
  queue.failOver();
  expect(reportOf(queue)).toMatchObject({ paused: true, pauses });
  expect(queue.take()).toBeUndefined();
  setPaused(queue, false);
  queue.failOver();
  expect(queue.take()).toBeDefined();
});

test("a call cannot lift the pause of the manifest, nor the manifest that of a call", () => {
  const queue = new FailingOver();
  queue.rig.add();
  queue.rig.setPaused(true);
  setPaused(queue, true);
  expect(setPaused(queue, false)).toMatchObject({ refusal: { code: "INVALID_ARGUMENT" } });
  expect(reportOf(queue).pauses).toMatchObject([{ by: "manifest" }, { by: "call" }]);
  queue.rig.setPaused(false);
  expect(reportOf(queue).pauses).toMatchObject([{ by: "call" }]);
  expect(queue.take()).toBeUndefined();
});

test("the next primary forgets the pause of a manifest that has changed meanwhile", () => {
  const queue = new FailingOver();
  queue.rig.setPaused(true);
  queue.failOver();
  expect(reportOf(queue).paused).toBe(false);
  expect(queue.rig.queue.sequences()).toEqual([]);
});
