import { expect, test } from "vitest";
import type { CallResult } from "../../../../../sidecar/sessions/protocol/messages.ts";
import {
  decodeScanPage,
  encodeScanRequest,
} from "../../../../../sidecar/sessions/search/scan-codec.ts";
import { Scanner } from "../../../../../sidecar/sessions/relief/scanner.ts";
import { SessionKeys } from "../../../../../sidecar/sessions/keys/session-keys.ts";
import { type Entry, partitionOf } from "../../../../../sidecar/sessions/store/records/index.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

const keys = new SessionKeys({ low: 1, high: 2 });
const key = "k".repeat(24);
const stamp = { low: 1, high: 1 };
const record = {
  firstVersion: stamp,
  version: stamp,
  expiresAtMs: 2,
  hardExpiresAtMs: 2,
  prefixes: keys.prefixesOf(0, "a"),
  value: Buffer.from('{"user":"ann"}'),
};

/** An owner with endless records, of which each takes 1 ms to read. */
function start({ isInSync = true, knowsTime = true } = {}) {
  const time = new FakeTime();
  const readAtMs: number[] = [];
  function* list(): Iterable<Entry> {
    for (;;) {
      readAtMs.push(time.nowMs());
      time.advanceTo(time.nowMs() + 1);
      yield [key, record];
    }
  }
  const view = { epoch: { number: 1, members: [{ nodeId: "a" }] }, generations: new Map() };
  const scanner = new Scanner({
    self: "a",
    tier: { keys, tagPaths: ["$.user"] },
    store: { list, get: () => record, tagged: () => [[key, record]] },
    owner: { view, isInSync: () => isInSync },
    epochMs: () => (knowsTime ? 1 : undefined),
    clock: time,
    timers: time,
    onError: (error) => expect.unreachable(String(error)),
  });
  const ask = (query: string, epoch = 1, ageMs = 0): CallResult[] => {
    const definition = "ON JSON SCHEMA $.user AS user TAG".split(" ").map((it) => Buffer.from(it));
    const index = { database: 0, definition };
    const source = { type: "search", index, args: [Buffer.from(query)] } as const;
    const request = { source, epoch, ageMs, partitions: [partitionOf(key)], after: undefined };
    const results: CallResult[] = [];
    scanner.add(encodeScanRequest(request), (result) => results.push(result));
    return results;
  };
  return { time, readAtMs, ask, scanner };
}

function matchCountsOf(results: readonly CallResult[]): unknown[] {
  return results.map((it) => it.type === "scanned" && decodeScanPage(it.page)?.matches.length);
}

test("searches together get slices of 5 ms, and a quarter of the time", async () => {
  const { time, readAtMs, ask } = start();
  const startMs = time.nowMs();
  ask("*");
  ask("*");
  await time.elapse(59);
  const expected = [0, 20, 40].flatMap((first) => [0, 1, 2, 3, 4].map((at) => first + at));
  expect(readAtMs.map((atMs) => atMs - startMs)).toEqual(expected);
});

test("only the oldest search is served, and the others learn that they wait", async () => {
  const { time, ask } = start();
  const younger = ask("*");
  const older = ask("*", 1, 100);
  // A slice reads 5 records, and begins every 20 ms. Pages are due after 500 ms, and are sent at
  // the end of the slice that begins then.
  const slices = 500 / 20 + 1;
  await time.elapse(slices * 20 - 1);
  expect([matchCountsOf(younger), matchCountsOf(older)]).toEqual([[0], [slices * 5]]);
});

test("a search by a tag reads only its list, and does not wait for an older one", async () => {
  const { time, ask } = start();
  ask("*", 1, 100);
  await time.elapse(10);
  const results = ask("@user:{ann}");
  await time.elapse(19);
  expect(matchCountsOf(results)).toEqual([1]);
});

test.each([
  ["is not in sync", { isInSync: false }, 1],
  ["does not know the time", { knowsTime: false }, 1],
  ["is in another epoch", {}, 2],
])("an owner that %s reports nothing", async (_what, options, epoch) => {
  const { time, ask } = start(options);
  const results = ask("*", epoch);
  await time.elapse(1);
  expect(results).toEqual([{ type: "moved" }]);
});

test("a malformed call is refused", () => {
  const results: CallResult[] = [];
  start().scanner.add(Buffer.from("nonsense"), (result) => results.push(result));
  expect(results).toEqual([{ type: "moved" }]);
});
