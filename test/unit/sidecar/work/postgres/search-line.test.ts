import { expect, test } from "vitest";
import { DatabaseError } from "../../../../../sidecar/work/postgres/problems.ts";
import {
  maxWaitingSearches,
  SearchLine,
} from "../../../../../sidecar/work/postgres/search-line.ts";

/** A line whose connection is busy with a first statement until `end`. */
function busyLine() {
  const sent: string[] = [];
  const first = Promise.withResolvers<never[]>();
  const line = new SearchLine({
    query: async (text) => (sent.push(text) === 1 ? first.promise : []),
  });
  const ask = (demand: string, tenant: string, signal?: AbortSignal) =>
    line.query(demand, { tenant, signal }, { text: `${demand}/${tenant}`, values: [] }).then(
      () => "ran",
      (error) => error.code,
    );
  void ask("first", "");
  return { ask, sent, first, end: () => first.resolve([]) };
}

test("Demands take turns, and so do the tenants of each", async () => {
  const { ask, sent, end } = busyLine();
  const names = ["a/big", "a/big", "a/big", "a/small", "b/x", "b/x"];
  const all = names.map((it) => ask(it.slice(0, 1), it.slice(2)));
  end();
  await Promise.all(all);
  expect(sent.slice(1)).toEqual(["a/big", "b/x", "a/small", "b/x", "a/big", "a/big"]);
});

test("a statement whose caller has gone is never sent", async () => {
  const { ask, sent, end } = busyLine();
  const caller = new AbortController();
  const all = [ask("a", "gone", caller.signal), ask("a", "waits")];
  caller.abort();
  all.push(ask("a", "gone", caller.signal));
  end();
  expect(await Promise.all(all)).toEqual(["QUEUE_AWAY", "ran", "QUEUE_AWAY"]);
  expect(sent.slice(1)).toEqual(["a/waits"]);
});

test("one tenant fills neither its Demand's line, nor that of another", async () => {
  const { ask, end } = busyLine();
  const flood = Array.from({ length: maxWaitingSearches }, () => ask("a", "big"));
  const many = Array.from({ length: 200 }, (_, at) => ask("a", `${at}`));
  const other = ask("b", "big");
  end();
  const ranOf = async (all: Promise<string>[]) =>
    (await Promise.all(all)).filter((it) => it === "ran");
  expect([(await ranOf(flood)).length, (await ranOf(many)).length]).toEqual([888, 112]);
  expect([await flood.at(-1), await other]).toEqual(["TOO_MANY_WAITERS", "ran"]);
});

test.each([
  ["AWAY", "AWAY"],
  ["REFUSED", "ran"],
] as const)("after an error %s, its tenant gets %s, and others run", async (code, expected) => {
  const { ask, first } = busyLine();
  const all = [ask("first", ""), ask("first", "other"), ask("a", "")];
  first.reject(new DatabaseError(code, "It has failed."));
  expect(await Promise.all(all)).toEqual([expected, "ran", "ran"]);
});

test("a database that hangs costs the line two timeouts", async () => {
  let timeouts = 0;
  const query = () => Promise.reject(new DatabaseError("AWAY", `Timeout ${++timeouts}.`));
  const line = new SearchLine({ query });
  const ask = (tenant: string) => line.query("a", { tenant }, { text: "", values: [] });
  const all = await Promise.allSettled(["a", "b", "c", "d"].map(ask));
  expect(all.map(({ status }) => status)).toEqual(Array(4).fill("rejected"));
  expect(timeouts).toBe(2);
});
