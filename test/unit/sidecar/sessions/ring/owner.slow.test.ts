import { expect, test, vi } from "vitest";
import {
  type Entry,
  partitionCount,
  partitionOf,
  type RecordStore,
  type StateStore,
} from "../../../../../sidecar/sessions/store/records/index.ts";
import { type Epoch, Owner, type OwnerState } from "../../../../../sidecar/sessions/ring/index.ts";
import { Ring } from "../../../../../sidecar/sessions/ring/owners.ts";

const members = (count: number) =>
  Array.from({ length: count }, (_, index) => ({ nodeId: `relief-${String(index)}` }));

function ownerOf(
  self: string,
  epoch: Epoch,
  store: RecordStore,
  found: Partial<StateStore<OwnerState>> = {},
): Owner {
  const all = new Map<number, number>();
  const terms = { all, set: (partition: number, term: number) => void all.set(partition, term) };
  const state = { saved: undefined, save: () => undefined, ...found };
  return new Owner({ self, pod: self, newGeneration: 1, epoch, store, terms, state }, 0);
}

/** So many records in memory, of which every second one ends late. */
function fullStore(count: number, purgedBeforeMs = 0) {
  const version = { low: 1, high: 1 };
  const all = Array.from({ length: count }, (_, index): Entry => {
    const expiresAtMs = index % 2 === 0 ? 9_000_000 : 1_000_000;
    return [
      `key ${String(index)}`,
      { firstVersion: version, version, expiresAtMs, hardExpiresAtMs: expiresAtMs },
    ];
  });
  const records = new Map(all);
  const partitions = Map.groupBy(all, ([key]) => partitionOf(key));
  const inPartition = (partition: number) =>
    (partitions.get(partition) ?? []).filter(([key]) => records.has(key));
  const store: RecordStore = {
    purgedBeforeMs,
    get: (key) => records.get(key),
    put: ([key, it]) => records.set(key, it),
    tagged: () => [],
    list: ({ partition }) => inPartition(partition),
    drop: (partition, most) => {
      const some = inPartition(partition).slice(0, most);
      for (const [key] of some) records.delete(key);
      return some.length;
    },
  };
  return { store, records };
}

test("an owner purges disowned keys in batches, and spares those that it owns again", () => {
  const { store, records } = fullStore(3_000);
  const first: Epoch = { number: 1, members: members(3) };
  const owner = ownerOf("relief-0", first, store);
  const tell = (number: number, count: number): void => {
    owner.handle({ type: "epoch", epoch: { number, members: members(count) } }, 0);
  };
  tell(2, 9);
  expect(records.size, "in the turn in which it hears of them").toBe(3_000);
  owner.purgeDisowned(100);
  expect(records.size).toBe(2_900);
  tell(3, 3);
  for (let turn = 0; owner.hasDisowned && turn < 100; turn += 1) owner.purgeDisowned(100);
  expect(records.size).toBe(2_900);
  tell(4, 9);
  for (let turn = 0; owner.hasDisowned && turn < 100; turn += 1) owner.purgeDisowned(100);
  expect(owner.hasDisowned).toBe(false);
  // A third of what there is.
  expect(records.size).toBeGreaterThan(700);
  expect(records.size).toBeLessThan(1_300);
});

test("an owner that stopped before it had purged disowned keys purges them after a restart", () => {
  const { store, records } = fullStore(3_000);
  const epoch: Epoch = { number: 2, members: members(9) };
  const owner = ownerOf("relief-0", epoch, store);
  for (let turn = 0; owner.hasDisowned && turn < 100; turn += 1) owner.purgeDisowned(100);
  expect(records.size).toBeLessThan(1_300);
});

/** Two nodes that keep 3,000 records each, of which the second one lacks some. */
function pairLacking(lacking: readonly string[], purgedBeforeMs = 0) {
  const epoch: Epoch = { number: 1, members: members(2) };
  const stores = [fullStore(3_000), fullStore(3_000, purgedBeforeMs)];
  for (const key of lacking) stores[1]?.records.delete(key);
  const owners = stores.map(({ store }, index) => ownerOf(`relief-${index}`, epoch, store));
  let sent = 0;
  /** Lets both do what is due, and tells each what the other one says. */
  const exchange = (nowMs: number): void => {
    const told = owners.flatMap((owner, at) =>
      owner.advance(nowMs).map((effect) => ({ from: at, effect })),
    );
    for (let next = told.shift(); next !== undefined; next = told.shift()) {
      const { from: at, effect } = next;
      const to = 1 - at;
      const from = `relief-${at}`;
      if (effect.type === "response" && effect.response.type === "copied") {
        sent += effect.response.entries.length;
      }
      const input =
        effect.type === "request"
          ? ({ type: "request", from, request: effect.request } as const)
          : ({ type: "response", from, response: effect.response } as const);
      const answers = owners[to]?.handle(input, nowMs) ?? [];
      told.push(...answers.map((it) => ({ from: to, effect: it })));
    }
  };
  const run = (nowMs: number): void => {
    while (owners.some((it) => it.nextDeadlineMs() <= nowMs)) exchange(nowMs);
  };
  return { owners, stores, run, sent: () => sent };
}

test("anti-entropy after a start sends little more than the missing records", () => {
  const { owners, stores, run, sent } = pairLacking(["key 7", "key 70", "key 700"]);
  run(0);
  expect(owners.map(({ inSync }) => inSync)).toEqual([true, true]);
  expect(stores[1]?.records.size).toBe(3_000);
  // Whole partitions of 3 records.
  expect(sent()).toBeGreaterThanOrEqual(3);
  expect(sent()).toBeLessThan(30);
});

test("an empty owner gets each term before its records, and lists a partition only a few times", () => {
  const { owners, stores, run } = pairLacking([...fullStore(3_000).records.keys()]);
  const [source, empty] = owners as [Owner, Owner];
  const { store } = stores[1] ?? expect.fail();
  for (let partition = 0; partition < partitionCount; partition += 1)
    source.raiseTerm(partition, 7);
  const terms = new Set<number>();
  store.put = ([key]) => void terms.add(empty.termOf(partitionOf(key)));
  const list = vi.spyOn(store, "list");
  run(0);
  expect([...terms]).toEqual([7]);
  expect(empty.terms.byValue).toEqual(source.terms.byValue);
  expect(list.mock.calls.length).toBeLessThan(5 * partitionCount);
});

test("a node whose clock is an hour ahead also gets records that it considers expired", () => {
  const odd = Array.from({ length: 1_500 }, (_, index) => `key ${String(2 * index + 1)}`);
  const { stores, run } = pairLacking(odd, 3_600_000);
  run(0);
  expect(stores[1]?.records.size).toBe(3_000);
});

test("periodic anti-entropy repairs a missed write within five minutes", () => {
  const { stores, run } = pairLacking([]);
  run(0);
  stores[1]?.records.delete("key 7");
  for (let nowMs = 0; nowMs <= 301_000; nowMs += 50) run(nowMs);
  expect(stores[1]?.records.has("key 7")).toBe(true);
});

test("while members change, a request for a page takes little of its channel's window", () => {
  const epoch: Epoch = { number: 1, members: members(5), next: members(3) };
  const sizes = ownerOf("relief-0", epoch, fullStore(0).store)
    .advance(4_000)
    .map(
      (it) =>
        it.type === "request" && it.request.type === "copy" && it.request.digests.bytes.length,
    );
  expect(sizes).toEqual(Array(4).fill(16_384));
});

test("while members change, a page has few records", () => {
  const epoch: Epoch = { number: 1, members: members(3), next: members(4) };
  const joining = ownerOf("relief-3", epoch, fullStore(0).store);
  const generations = new Map(members(4).map((it) => [it.nodeId, 1]));
  joining.observe("relief-0", { epoch, generations }, 0);
  const [first] = joining.advance(3_000);
  if (first?.type !== "request") expect.fail("no request");
  const source = ownerOf(first.to, epoch, fullStore(5_000).store);
  const [page] = source.handle({ ...first, from: "relief-3" }, 0);
  if (page?.type !== "response" || page.response.type !== "copied") expect.fail("no page");
  expect(page.response.entries.length).toBeGreaterThanOrEqual(50);
  expect(page.response.entries.length).toBeLessThan(70);
});

test("an owner that takes over partitions neither compares nor fetches those it already has", () => {
  const { store } = fullStore(3_000);
  const listed: number[] = [];
  const list: RecordStore["list"] = (place) => (listed.push(place.partition), []);
  const before: Epoch = { number: 1, members: members(4) };
  const owner = ownerOf("relief-0", before, { ...store, list });
  const view = { epoch: before, generations: new Map(members(4).map((it) => [it.nodeId, 1])) };
  owner.observe("relief-1", view, 0);
  for (const effect of owner.advance(0)) {
    if (effect.type !== "request") continue;
    const { call } = effect.request;
    const response = {
      type: "copied",
      call,
      view,
      entries: [],
      terms: new Map(),
      mayLackWrites: false,
    } as const;
    owner.handle({ type: "response", from: effect.to, response: { ...response, inSync: true } }, 0);
  }
  listed.length = 0;
  const epoch = { ...before, number: 2, next: members(3) };
  owner.handle({ type: "epoch", epoch }, 0);
  const sent = owner
    .advance(3_000)
    .filter((it) => it.type === "request")
    .flatMap(({ to, request }) =>
      ownerOf(to, epoch, store).handle({ type: "request", from: "relief-0", request }, 0),
    )
    .flatMap((it) =>
      it.type === "response" && it.response.type === "copied" ? it.response.entries : [],
    )
    .map(([key]) => partitionOf(key));
  expect(sent).not.toEqual([]);
  expect([...listed, ...sent].filter((partition) => owner.isInSync(partition))).toEqual([]);
});

test("an owner that starts in the newest epoch rejects a write from an older one", () => {
  const { store, records } = fullStore(0);
  const epoch: Epoch = { number: 3, members: members(3) };
  const owner = ownerOf("relief-0", epoch, store);
  const version = { low: 1, high: 1 };
  const entry: Entry = [
    "key",
    { firstVersion: version, version, expiresAtMs: 1e9, hardExpiresAtMs: 1e9 },
  ];
  const told = (number: number) => {
    const view = { epoch: { number, members: members(3) }, generations: new Map() };
    const request = { type: "write", call: 1, entry, view } as const;
    const from = "relief-1";
    const effects = owner.handle({ type: "request", from, request }, 0);
    return effects.flatMap((it) => (it.type === "response" ? it.response.type : []));
  };
  expect(told(1)).toEqual(["outdated"]);
  expect(records.size).toBe(0);
  expect(told(3)).toEqual(["written"]);
});

test("a late anti-entropy page adds no records to partitions that others now own", () => {
  const { store, records } = fullStore(0);
  const epoch: Epoch = { number: 2, members: members(9) };
  const owner = ownerOf("relief-0", epoch, store);
  const entries = [...fullStore(300).records];
  const page = {
    call: 1,
    entries,
    terms: new Map(),
    inSync: true,
    mayLackWrites: false,
    view: owner.view,
  };
  owner.handle({ type: "response", from: "relief-1", response: { type: "copied", ...page } }, 0);
  expect(records.size).toBeGreaterThan(50);
  expect(records.size).toBeLessThan(150);
});

test("an owner that restarts with an older configuration stays in the epoch that it had", () => {
  const view = { epoch: { number: 3, members: members(4) }, generations: new Map() };
  const saved = { generation: 1, view, inSync: [], acceptedPod: undefined, mayLackWrites: false };
  const older = { number: 1, members: members(3) };
  expect(ownerOf("relief-0", older, fullStore(0).store, { saved }).epoch).toEqual(view.epoch);
});

test.each([
  ["a reboot", true],
  ["a power cut", false],
])("after %s an owner's generation grows, even if its clock was set back", (_, hasAllCommits) => {
  const view = { epoch: { number: 1, members: members(3) }, generations: new Map() };
  const last = {
    generation: 500,
    view,
    inSync: [0],
    acceptedPod: "relief-0",
    mayLackWrites: false,
  };
  const save = vi.fn<(state: OwnerState) => void>();
  ownerOf("relief-0", view.epoch, fullStore(0).store, { last, hasAllCommits, save });
  const [state] = save.mock.lastCall ?? [];
  expect(state?.generation).toBeGreaterThan(last.generation);
  expect(state).toMatchObject({
    inSync: [],
    acceptedPod: undefined,
    mayLackWrites: !hasAllCommits,
  });
});

/** Owners with empty stores. Requests are lost unless `isDelivered` accepts them. */
function newOwners(count: number) {
  const epoch = { number: 1, members: members(count) };
  const all = new Map(
    epoch.members.map(({ nodeId }) => [nodeId, ownerOf(nodeId, epoch, fullStore(0).store)]),
  );
  let nowMs = 0;
  const run = (isDelivered: (from: string, to: string) => boolean): void => {
    const send = (from: string, effects: ReturnType<Owner["advance"]>): void => {
      for (const { to, ...message } of effects) {
        if (message.type === "request" && !isDelivered(from, to)) continue;
        send(to, all.get(to)?.handle({ ...message, from }, nowMs) ?? []);
      }
    };
    for (const endMs = nowMs + 20_000; nowMs < endMs; nowMs += 100) {
      for (const [name, owner] of all) send(name, owner.advance(nowMs));
    }
  };
  return { epoch, owners: [...all.values()], run };
}

test("an owner that catches up last at the first start of a tier reports no loss", () => {
  const { owners, run } = newOwners(3);
  run((from, to) => from !== "relief-0" || to !== "relief-2");
  expect(owners.map(({ inSync }) => inSync)).toEqual([false, true, true]);
  for (const voter of owners.slice(1)) voter.raiseTerm(7, 1);
  run(() => true);
  expect([owners[0]?.inSync, owners[0]?.lossAtMs]).toEqual([true, undefined]);
});

test("a term that a member has only copied from the owners is no sign of a loss", () => {
  const { epoch, owners, run } = newOwners(4);
  const ring = new Ring(epoch);
  const partitions = Array.from({ length: partitionCount }, (_, index) => index);
  const partition = partitions.findIndex((it) => !ring.ownersOf(it).current.includes("relief-3"));
  run((from, to) => from === "relief-0" && to === "relief-1");
  run((from) => from === "relief-1" || from === "relief-2");
  expect(owners.map(({ inSync }) => inSync)).toEqual([false, true, true, false]);
  for (const voter of owners.slice(1, 3)) voter.raiseTerm(partition, 1);
  run((from, to) => from === "relief-3" && to !== "relief-0");
  expect(owners[3]?.termOf(partition)).toBe(1);
  run((from, to) => from === "relief-0" && to === "relief-3");
  run(() => true);
  expect([owners[0]?.inSync, owners[0]?.lossAtMs]).toEqual([true, undefined]);
});

test("two empty owners report a loss if the third had a term before it copied from them", () => {
  const { owners, run } = newOwners(3);
  owners[2]?.raiseTerm(7, 1);
  run((from) => from === "relief-2");
  run(() => true);
  expect(owners.slice(0, 2).some(({ lossAtMs }) => lossAtMs !== undefined)).toBe(true);
});

test("an owner does not respond to a non-member that names a newer store of its member", () => {
  const epoch = { number: 1, members: members(3) };
  const owner = ownerOf("relief-0", epoch, fullStore(0).store);
  const responsesTo = (generation: number) => {
    const view = { epoch, generations: new Map([["relief-0", generation]]) };
    const request = { type: "search", call: 1, tag: "user", partition: 0, view } as const;
    return owner.handle({ type: "request", from: "relief-3", request }, 0);
  };
  expect(responsesTo(2)).toEqual([]);
  expect(responsesTo(1)).toMatchObject([{ response: { type: "searched" } }]);
});

test("an owner learns no generations from a store that has been replaced", () => {
  const epoch = { number: 1, members: members(3) };
  const owner = ownerOf("relief-0", epoch, fullStore(0).store);
  const hear = (generations: Record<string, number>) => {
    owner.observe("relief-1", { epoch, generations: new Map(Object.entries(generations)) }, 0);
    return owner.view.generations.get("relief-2");
  };
  expect(hear({ "relief-1": 5, "relief-2": 3 })).toBe(3);
  expect(hear({ "relief-1": 4, "relief-2": 9 })).toBe(3);
  expect(hear({ "relief-1": 5, "relief-2": 9 })).toBe(9);
});
