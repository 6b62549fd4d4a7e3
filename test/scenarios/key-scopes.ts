/** Tests the scope and the lifetime of a key, and which jobs it selects in a filter. */
import { expect } from "vitest";
import { hourMs, refusalOf, reject, Subject } from "./rig/scenario.ts";

export const keyScopes = new Subject("key-scopes");

const kinds = [{}, { kind: "receipt" }, { kind: "parcel" }];
const tenants = [{}, { tenant: "acme" }, { tenant: "globex" }];
const later = { delayMs: hourMs };

keyScopes.scenario(
  "an idempotency key holds within its kind, also when its outcome is gone",
  { needs: ["clock"], spec: { retention: { maxAge: "1s" } } },
  async (queue) => {
    const addAll = () =>
      Promise.all(kinds.map((it) => queue.add({}, { ...it, idempotencyKey: "order-7" })));
    const ids = await addAll();
    expect(new Set(ids).size).toBe(3);
    expect(await addAll()).toEqual(ids);
    await queue.wait(5_000);
    expect(await addAll()).toEqual(ids);
    expect(queue.events("started")).toHaveLength(3);
  },
);

for (const ifExists of ["replace", "keep"] as const) {
  keyScopes.scenario(
    `a unique key with ${ifExists} neither merges nor blocks jobs of different kinds`,
    { needs: ["running jobs"], concurrency: 3 },
    async (queue) => {
      const options = { uniqueKey: "order-7", ifExists };
      await queue.pause();
      for (const it of kinds) await queue.add({ hang: true }, { ...it, ...options });
      await queue.resume();
      await queue.until(() => queue.events("started").length === 3);
      for (const { id } of queue.events("started")) await queue.finish(id);
    },
  );
}

keyScopes.scenario("an ordering key spans kinds", { needs: ["scheduling"] }, async (queue) => {
  const first = await queue.add({}, { kind: "receipt", orderingKey: "order-7", ...later });
  const second = await queue.add({ name: "parcel" }, { kind: "parcel", orderingKey: "order-7" });
  await queue.result(await queue.add({ name: "other" }));
  await queue.cancel(first);
  await queue.result(second);
  expect(queue.started).toEqual(["other", "parcel"]);
});

keyScopes.scenario(
  "an idempotency key holds within its tenant, also when its outcome is gone",
  { needs: ["clock"], spec: { retention: { maxAge: "1s" } } },
  async (queue) => {
    const addAll = () =>
      Promise.all(
        tenants.map((it) => queue.add({ name: it.tenant ?? "" }, { ...it, idempotencyKey: "7" })),
      );
    const ids = await addAll();
    expect(new Set(ids).size).toBe(3);
    expect(await addAll()).toEqual(ids);
    await queue.wait(5_000);
    expect(await addAll()).toEqual(ids);
    expect(queue.events("started")).toHaveLength(3);
  },
);

for (const ifExists of ["replace", "keep"] as const) {
  keyScopes.scenario(
    `tenants that use one unique key with ${ifExists} each have a job with their own data`,
    { needs: ["running jobs"], concurrency: 3 },
    async (queue) => {
      await queue.pause();
      for (const name of ["first", "second"]) {
        for (const it of tenants) {
          const task = { name: `${name} of ${it.tenant ?? "nobody"}`, hang: true } as const;
          await queue.add(task, { ...it, uniqueKey: "invoice-1", ifExists });
        }
      }
      expect(await queue.counts()).toEqual({ ready: 3 });
      await queue.resume();
      await queue.until(() => queue.events("started").length === 3);
      const name = ifExists === "keep" ? "first" : "second";
      const expected = ["acme", "globex", "nobody"].map((it) => `${name} of ${it}`);
      expect(queue.started.toSorted()).toEqual(expected);
      for (const { id } of queue.events("started")) await queue.finish(id);
    },
  );
}

keyScopes.scenario("another tenant's unique key supersedes no dead job", async (queue) => {
  await queue.result(await queue.add({ reject }, { tenant: "acme", uniqueKey: "invoice-1" }));
  await queue.result(await queue.add({}, { tenant: "globex", uniqueKey: "invoice-1" }));
  expect(await queue.redriveMany({ tenant: "acme" })).toMatchObject({ changed: 1 });
});

keyScopes.scenario(
  "an ordering key holds within its tenant",
  { needs: ["scheduling"] },
  async (queue) => {
    const firsts: string[] = [];
    const seconds: string[] = [];
    for (const it of tenants)
      firsts.push(await queue.add({}, { ...it, orderingKey: "7", ...later }));
    for (const it of tenants) {
      seconds.push(await queue.add({ name: it.tenant ?? "nobody" }, { ...it, orderingKey: "7" }));
    }
    await queue.result(await queue.add({ name: "other" }, { tenant: "other", orderingKey: "7" }));
    for (const at of [1, 2, 0]) {
      await queue.cancel(firsts[at] ?? "");
      await queue.result(seconds[at] ?? "");
    }
    expect(queue.started).toEqual(["other", "acme", "globex", "nobody"]);
  },
);

for (const field of ["idempotencyKey", "uniqueKey", "orderingKey"] as const) {
  const key = { [field]: "order-7" };

  keyScopes.scenario(
    `a filter's ${field} selects exactly that key, in all kinds`,
    async (queue) => {
      const ids: string[] = [];
      for (const it of kinds) ids.push(await queue.add({}, { ...it, ...key, ...later }));
      const other = await queue.add({}, { [field]: "order-70", tenant: "order-7", ...later });
      expect(await queue.ids(key)).toEqual(ids);
      expect(await queue.cancelMany({ ...key, kind: "parcel" })).toMatchObject({ changed: 1 });
      expect(await queue.counts(key)).toEqual({ delayed: 2, cancelled: 1 });
      expect(await queue.cancelMany(key)).toMatchObject({ changed: 2 });
      expect(await queue.ids({ state: "delayed" })).toEqual([other]);
    },
  );

  keyScopes.scenario(
    `a cancel by ${field} needs a tenant or all while a named tenant has that key`,
    async (queue) => {
      const ids: string[] = [];
      for (const it of tenants) ids.push(await queue.add({}, { ...it, ...key, ...later }));
      expect(await queue.ids(key)).toEqual(ids);
      expect(await refusalOf(queue.cancelMany(key))).toBe("INVALID_ARGUMENT");
      expect(await queue.counts(key)).toEqual({ delayed: 3 });
      expect(await queue.cancelMany({ ...key, tenant: "acme" })).toMatchObject({ changed: 1 });
      expect(await queue.ids({ ...key, state: "cancelled" })).toEqual([ids[1]]);
      expect(await queue.cancelMany({ ...key, all: true })).toMatchObject({ changed: 2 });

      await queue.add({}, { ...key, kind: "parcel", ...later });
      expect(await queue.cancelMany(key)).toMatchObject({ changed: 1 });
    },
  );

  keyScopes.scenario(
    `a named tenant's dead job is redriven or discarded by its ${field} only with all`,
    async (queue) => {
      await queue.result(await queue.add({ reject }, { ...key, tenant: "acme" }));
      expect(await refusalOf(queue.redriveMany(key))).toBe("INVALID_ARGUMENT");
      expect(await refusalOf(queue.discardMany(key))).toBe("INVALID_ARGUMENT");
      expect(await queue.discardMany({ ...key, all: true })).toMatchObject({ changed: 1 });
    },
  );

  keyScopes.scenario(`a dead job is redriven and discarded by its ${field}`, async (queue) => {
    const ids = [await queue.add({ reject }, key), await queue.add({ reject })];
    for (const id of ids) await queue.result(id);
    expect(await queue.redriveMany(key)).toMatchObject({ changed: 1 });
    await queue.until(async () => (await queue.counts()).dead === 2);
    await queue.discardMany(key);
    expect(await queue.ids()).toEqual(ids.slice(1));
  });

  keyScopes.scenario(`a cancel with an empty ${field} is refused, even with all`, async (queue) => {
    await queue.add({}, later);
    expect(await refusalOf(queue.cancelMany({ [field]: "", all: true }))).toBe("INVALID_ARGUMENT");
    expect(await queue.counts()).toEqual({ delayed: 1 });
  });
}

keyScopes.scenario("a lookup has the job's tenant, also after its end", async (queue) => {
  const options = { tenant: "acme" };
  const open = await queue.add({}, { ...options, ...later });
  for (const id of [
    open,
    await queue.addEnded({}, options),
    await queue.addEnded({ reject }, options),
  ]) {
    expect(await queue.lookup(id)).toMatchObject(options);
  }
});
