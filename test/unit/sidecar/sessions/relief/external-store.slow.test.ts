/** A store of the user's, behind relief pods. */
import { expect, test, vi } from "vitest";
import type { ReliefStore, StoreStatus } from "../../../../../cli/relief.ts";
import { MapStore } from "../map-store.ts";
import { startRedisFronts } from "../api/redis/redis-connections.ts";
import { type RigOptions, SharedSessionsRig } from "../shared-sessions-rig.ts";
import { valueOf } from "../tier-rig.ts";

function start(openStore: () => ReliefStore | undefined, reliefs = 1, options: RigOptions = {}) {
  return SharedSessionsRig.start(reliefs, undefined, { ...options, openStore });
}

test("sessions are written to the store, invalidated, and revoked by tag", async () => {
  const db = new MapStore();
  const rig = await start(() => db.open(), 3);
  for (const text of ["first", "second"]) {
    expect(await rig.write("web-0", "ann", text, { tags: ["user"] })).toBe("ok");
    expect(await rig.read("web-1", "ann")).toBe(`${text} from relief`);
    expect(await rig.read("web-1", "ann")).toBe(`${text} from front`);
  }
  expect(db.records.size).toBe(1);
  valueOf(await rig.after(rig.sessionsOf("web-0").revoke({ tag: "user" })));
  expect(await rig.read("web-1", "ann")).toBe("SESSION_REVOKED");
});

test.each([
  ["with its tag", { ttlMs: 1 }],
  ["without its tag", { ttlMs: 1, maxAgeMs: 1, tags: [] }],
])("a revocation bars a key whose life a thief has shortened %s", async (_how, shortened) => {
  const db = new MapStore();
  const rig = await start(() => db.open());
  const session = { ttlMs: 60_000, tags: ["user"] };
  await rig.write("web-0", "ann", "signed in", session);
  await rig.write("web-0", "ann", "about to expire", shortened);
  await rig.cluster.time.elapse(15_000);
  valueOf(await rig.after(rig.sessionsOf("web-1").revoke({ tag: "user" })));
  expect(await rig.write("web-0", "ann", "a late save", session)).toBe("ID_REVOKED");
});

test("an untagged key whose life was shortened stays until its bar ends", async () => {
  const db = new MapStore();
  const { rig, one } = await startRedisFronts({ openStore: () => db.open() });
  const signedIn = JSON.stringify({ user: "ann" });
  await one.send("SET", "ann", signedIn, "PX", 2_000);
  await one.send("DEL", "ann");
  // The bar of a deleted key lasts 30 s, which is longer than this key retains its tag.
  valueOf(await rig.after(rig.sessionsOf("web-1").revoke({ id: "ann" })));
  await rig.cluster.time.elapse(3_000);
  await one.send("SET", "ann", "{}", "PX", 1_000);
  expect(await one.send("GET", "ann")).toBe("{}");
  await rig.cluster.time.elapse(15_000);
  expect(await rig.write("web-0", "ann", signedIn)).toBe("ID_REVOKED");
});

test("sessions outlive all relief pods and their files, which close the store", async () => {
  const db = new MapStore();
  const close = vi.fn<() => void>();
  const rig = await start(() => db.open({ close }));
  await rig.write("web-0", "ann", "a");
  await rig.kill("relief-0");
  expect(close).toHaveBeenCalledOnce();
  await rig.startPod("relief-0", "an empty folder");
  await rig.cluster.time.elapse(5_000);
  expect(await rig.read("web-1", "ann")).toBe("a from relief");
});

test("a tier for which no store is opened is stored by its relief pods", async () => {
  const rig = await start(() => undefined);
  expect(await rig.write("web-0", "ann", "a")).toBe("ok");
  expect(rig.tiersOf("relief-0").reliefStates).toMatchObject([{ entries: 1 }]);
});

const faults: Record<string, ReliefStore["store"]> = {
  throws: () => {
    throw new Error("no database");
  },
  "never responds": () => new Promise(() => undefined),
  "returns nonsense": () => Promise.resolve(true as never),
};

test.each(Object.entries(faults))("a store that %s fails only that write", async (_name, fault) => {
  const db = new MapStore();
  const store = vi.fn<ReliefStore["store"]>((write) => db.store(write));
  const rig = await start(() => db.open({ store }));
  store.mockImplementationOnce(fault);
  expect(await rig.write("web-0", "ann", "a")).toBe("SESSIONS_AWAY");
  expect(await rig.write("web-0", "ann", "b")).toBe("ok");
  expect(await rig.read("web-1", "ann")).toBe("b from relief");
});

test("a pod is not ready while its store reports a problem", async () => {
  let report: (status: StoreStatus) => void = () => undefined;
  const watch: ReliefStore["watch"] = (onStatus) => {
    report = onStatus;
    report({ runId: undefined, problem: "the database is down" });
  };
  const rig = await start(() => new MapStore().open({ watch }));
  expect(rig.reasonsOf("relief-0").join()).toContain("the database is down");
  report({ runId: "1" });
  await rig.cluster.time.elapse(5_000);
  expect(rig.reasonsOf("relief-0")).toEqual([]);
  expect(await rig.write("web-0", "ann", "a")).toBe("ok");
});

test("a pod whose store cannot be opened is not ready, and tries again", async () => {
  const open = vi.fn<() => ReliefStore>(() => {
    throw new Error("no database");
  });
  const rig = await start(open);
  expect(rig.reasonsOf("relief-0")).not.toEqual([]);
  open.mockImplementation(() => new MapStore().open());
  await rig.configureAll({});
  await rig.cluster.time.elapse(5_000);
  expect(await rig.write("web-0", "ann", "a")).toBe("ok");
});

test("without a clock of the store, one wrong clock does not decide expiries", async () => {
  const db = new MapStore();
  const rig = await start(() => db.open(), 3, { aheadMs: { "relief-0": 3_600_000 } });
  for (let id = 0; id < 12; id += 1) await rig.write("web-0", `id ${id}`, "a", { ttlMs: 60_000 });
  const times = [...db.records.values()].map(({ retainUntilMs }) => retainUntilMs - Date.now());
  expect(times).toHaveLength(12);
  expect(Math.max(...times)).toBeLessThan(120_000);
});

test("a record of an unknown layout fails its calls, and is reported", async () => {
  const rig = await start(() => new MapStore().open({ load: async () => Buffer.alloc(80, 77) }));
  expect(await rig.write("web-0", "ann", "a")).toBe("SESSIONS_AWAY");
  expect(rig.reasonsOf("relief-0")).toEqual([expect.stringContaining("format 77")]);
});
