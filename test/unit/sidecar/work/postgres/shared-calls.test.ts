import { expect, test } from "vitest";
import type { Query } from "../../../../../sidecar/work/postgres/connection.ts";
import { DatabaseError } from "../../../../../sidecar/work/postgres/problems.ts";
import { listOf, SharedCalls } from "../../../../../sidecar/work/postgres/shared-calls.ts";

/** A statement reads `IDS in LOCK_MS`. Each takes a second, and pauses end at once. */
function newCalls(errorOf: (text: string) => DatabaseError["code"] | false) {
  const sent: string[] = [];
  const queryLate = async (make: () => Query) => {
    await new Promise(setImmediate);
    const { text } = make();
    sent.push(text);
    const code = errorOf(text);
    if (code) throw new DatabaseError(code, "");
    return [];
  };
  const timers = { after: (_: number, wake: () => void) => wake() };
  const time = { clock: { nowMs: () => 1_000 * sent.length }, timers };
  const form = listOf((inputs, lockMs) => ({
    text: `${inputs.map(({ id }) => id).join()} in ${lockMs}`,
    values: [],
  }));
  const calls = new SharedCalls({ queryLate, time } as never, form, 2);
  const call = (id: number) => calls.call({ id }, { lockWaitMs: 6_000 }).catch(({ code }) => code);
  return { sent, call };
}

test("a call that meets a lock is repeated alone with longer waits, until its time is up", async () => {
  const { sent, call } = newCalls((text) => text.startsWith("1") && "BUSY");
  expect(await Promise.all([2, 1].map(call))).toEqual([undefined, "BUSY"]);
  expect(sent).toEqual(["1,2 in 50", "1 in 50", "2 in 50", "1 in 200", "1 in 800", "1 in 800"]);
});

test("a new call waits for only one of the calls that have met locks", async () => {
  const { sent, call } = newCalls((text) => {
    if (text === "1 in 200") void call(3);
    return /^[12].* 50$/.test(text) && "BUSY";
  });
  await Promise.all([1, 2].map(call));
  expect(sent.slice(3)).toEqual(["1 in 200", "3 in 50", "2 in 200"]);
});

test("a statement whose outcome is unknown is not repeated, and fails those behind it", async () => {
  const { sent, call } = newCalls(() => "AWAY");
  expect(await Promise.all([1, 2, 3].map(call))).toEqual(["AWAY", "AWAY", "AWAY"]);
  expect(sent).toEqual(["1,2 in 50"]);
});
