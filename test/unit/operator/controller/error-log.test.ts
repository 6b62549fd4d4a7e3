import { expect, test } from "vitest";
import { type ObjectError, ErrorLog } from "../../../../operator/controller/error-log.ts";
import { FakeTime } from "../../../support/fake-time.ts";

function rig() {
  const time = new FakeTime();
  const lines: unknown[] = [];
  const line = (fields: unknown, sentence: string) => lines.push([sentence, fields]);
  const log = { info: line, warn: line, error: line };
  return { time, lines, refusals: new ErrorLog({ timers: time, log }) };
}

const refusal = (name: string, over: Partial<ObjectError> = {}): ObjectError => ({
  level: "warn",
  kind: "Demand",
  code: "FORBIDDEN",
  fields: { name },
  message: "no",
  ...over,
});

const said = (name: string, count: number) => [
  "no",
  { kind: "Demand", code: "FORBIDDEN", count, name },
];

test("the first of 10,000 similar errors is logged at once, the rest in one line a minute", async () => {
  const { time, lines, refusals } = rig();
  for (let index = 0; index < 10_000; index += 1) refusals.report(refusal(`demand-${index}`));
  expect(lines).toEqual([said("demand-0", 1)]);
  await time.elapse(59_999);
  expect(lines).toHaveLength(1);
  await time.elapse(1);
  expect(lines.slice(1)).toEqual([said("demand-9999", 9_999)]);
  refusals.report(refusal("later"));
  await time.elapse(60_000);
  expect(lines.slice(2)).toEqual([said("later", 1)]);
});

test("after a minute without errors no timer is left, and the next is logged at once", async () => {
  const { time, lines, refusals } = rig();
  refusals.report(refusal("a"));
  await time.elapse(60_000);
  expect(time.timerCount).toBe(0);
  refusals.report(refusal("b"));
  expect(lines).toEqual([said("a", 1), said("b", 1)]);
});

test("errors with a different kind, code or message are logged separately", () => {
  const { lines, refusals } = rig();
  refusals.report(refusal("a"));
  refusals.report(refusal("a", { kind: "Capability" }));
  refusals.report(refusal("a", { code: "INVALID" }));
  refusals.report(refusal("a", { message: "never" }));
  expect(lines).toHaveLength(4);
});

test("flush logs the pending errors and leaves no timer", () => {
  const { time, lines, refusals } = rig();
  for (const name of ["a", "b", "c"]) refusals.report(refusal(name));
  refusals.flush();
  expect(lines).toEqual([said("a", 1), said("c", 2)]);
  expect(time.timerCount).toBe(0);
});
