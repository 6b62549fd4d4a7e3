import { expect, test } from "vitest";
import { partitionOf } from "../../../../../sidecar/sessions/store/records/index.ts";
import type { BackendRequest } from "../../../../../sidecar/sessions/protocol/backend.ts";
import { Leases } from "../../../../../sidecar/sessions/protocol/leases.ts";
import type { KeyCall } from "../../../../../sidecar/sessions/protocol/messages.ts";
import { Primary } from "../../../../../sidecar/sessions/protocol/primary.ts";

/** The primary of all partitions, with five fronts and a backend that the test plays. */
function rig(maxInFlight: number) {
  const requests: BackendRequest[] = [];
  const results: (string | undefined)[] = [];
  const leases = new Leases((effect) => {
    if (effect.type !== "send" || effect.message.type !== "response") return;
    results.push(effect.message.result?.type);
  });
  for (const channel of [0, 1, 2, 3, 4]) leases.open(channel, 0);
  const lead = { term: 1, released: [] as number[] };
  const release = (ids: readonly number[]) => void lead.released.push(...ids);
  const primary = new Primary({
    election: { termOf: () => lead.term, endTerm: () => undefined, release },
    leases,
    maxInFlight,
    maxHeldKeys: 100,
    lifetime: { ttlMs: 60_000, maxAgeMs: 60_000 },
    epochMsOf: () => 1_000,
    emit: (request) => void requests.push(request),
  });
  const loads = () => requests.flatMap((it) => (it.type === "load" ? it.key : []));
  const call = (channel: number, it: KeyCall) => primary.call({ channel, id: 1 }, it, 0);
  const write = (channel: number, key: string, sizeBytes = 1) =>
    call(channel, { type: "write", key, session: { value: new Uint8Array(sizeBytes) } });
  const store = (key: string) => {
    primary.loaded(key, {}, 0);
    primary.stored(key, "stored", 0);
  };
  return { primary, lead, results, loads, call, write, store };
}

test("calls wait for the backend in the order of their arrival, also behind a busy key", () => {
  const { write, store, loads } = rig(1);
  for (const key of ["busy", "busy", "busy", "a", "b"]) write(0, key);
  expect(loads()).toEqual(["busy"]);
  for (const key of ["busy", "a", "b"]) store(key);
  expect(loads()).toEqual(["busy", "a", "b", "busy"]);
});

test("a write that waits for an unresponsive lease holder does not block other keys", () => {
  const { write, store, results } = rig(1);
  write(0, "held");
  store("held");
  write(1, "held");
  write(1, "other");
  store("held");
  expect(results).toEqual(["session"]);
  store("other");
  expect(results).toEqual(["session", "session"]);
});

test("a front with too many waiting calls is refused, and others are not", () => {
  const { write, results } = rig(1);
  for (let key = 0; key < 30; key += 1) write(0, `${key}`, 1_048_576);
  const refused = results.length;
  expect(new Set(results)).toEqual(new Set(["moved"]));
  write(1, "other", 1_048_576);
  expect(results).toHaveLength(refused);
});

test("the calls of all fronts together have a limit, and free their memory when they finish", () => {
  const { primary, write, store, loads, results } = rig(Infinity);
  const burst = () => {
    for (let key = 0; key < 80; key += 1) write(key % 5, `${key}`, 1_048_576);
    return results.splice(0).length;
  };
  const refused = burst();
  expect(refused).toBeGreaterThan(0);
  for (const key of loads()) store(key);
  expect(primary.isIdle).toBe(true);
  results.length = 0;
  expect(burst()).toBe(refused);
});

test.each([
  ["rejected", "moved"],
  ["full", "refused"],
  ["unknown", "unknown"],
] as const)("a write that the backend reports as %s is not acknowledged", (stored, result) => {
  const { primary, write, results } = rig(1);
  write(0, "ann");
  primary.loaded("ann", {}, 0);
  primary.stored("ann", stored, 0);
  expect(results).toEqual([result]);
});

test("a call whose term has ended while it read its record has no effect", () => {
  const { lead, write, store, results } = rig(1);
  write(0, "ann");
  lead.term = 2;
  store("ann");
  expect(results).toEqual(["moved"]);
});

test("a primary that has resigned keeps its votes until its running calls have finished", () => {
  const { primary, lead, write } = rig(1);
  write(0, "ann");
  primary.loaded("ann", {}, 0);
  lead.term = 0;
  primary.resigned([partitionOf("ann")], 0);
  expect(lead.released).toEqual([]);
  primary.stored("ann", "stored", 0);
  expect(lead.released).toEqual([partitionOf("ann")]);
});
