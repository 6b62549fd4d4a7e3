import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { type ApiClient, ScopedCache } from "../../../../operator/kubernetes/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { FakeApiServer } from "../../../support/fake-api-server.ts";
import { runtimeRig, seriesOf, type Widget, widgets } from "../runtime-rig.ts";

let server: FakeApiServer;
let client: ApiClient;
let rig: ReturnType<typeof runtimeRig>;
const caches: ScopedCache<Widget>[] = [];

beforeEach(async () => {
  server = await FakeApiServer.start();
  rig = runtimeRig();
  client = rig.client(server);
});

afterEach(async () => {
  for (const cache of caches.splice(0)) await cache.stop();
  await client.close();
  await server.stop();
});

function put(namespace: string, name: string, size = 1): void {
  const collection = `/apis/example.com/v1/namespaces/${namespace}/widgets`;
  server.put(collection, { metadata: { name }, spec: { size } });
}

function cacheOf(namespaces: readonly string[]) {
  const { dependencies, metrics } = rig;
  const indexes = { size: ({ spec }: Widget) => [String(spec?.size)] };
  const cache = new ScopedCache<Widget>(
    { resource: widgets, namespaces, indexes },
    { client, dependencies, metrics },
  );
  caches.push(cache);
  const changes: string[] = [];
  cache.onChange(({ object: { metadata } }) =>
    changes.push(`${metadata.namespace}/${metadata.name}`),
  );
  return { cache, changes };
}

const namesOf = (found: readonly Widget[]) =>
  found.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`).toSorted();

describe.each([
  ["every namespace", [], ["a/one", "b/one", "b/two", "c/one"]],
  ["two namespaces", ["a", "b"], ["a/one", "b/one", "b/two"]],
  ["one namespace", ["b"], ["b/one", "b/two"]],
])("a cache of %s", (_, namespaces, there) => {
  beforeEach(() => {
    for (const name of ["a/one", "b/one", "b/two", "c/one"]) {
      const [namespace = "", own = ""] = name.split("/");
      put(namespace, own);
    }
  });

  test("serves the objects in its scope through list, get and byIndex", async () => {
    const { cache, changes } = cacheOf(namespaces);
    expect(cache.hasSynced).toBe(false);
    cache.start();
    await cache.synced();
    expect([cache.hasSynced, cache.unsynced, cache.size]).toEqual([true, [], there.length]);
    expect(namesOf(cache.list())).toEqual(there);
    expect(namesOf(cache.byIndex("size", "1"))).toEqual(there);
    expect(changes.toSorted()).toEqual(there);
    for (const key of ["a/one", "b/one", "c/one", "d/one"]) {
      expect(cache.get(key) !== undefined).toBe(there.includes(key));
    }
    expect(() => cache.byIndex("colour", "red")).toThrow(RangeError);
  });

  test("follows changes in its scope only", async () => {
    const { cache, changes } = cacheOf(namespaces);
    cache.start();
    await cache.synced();
    await eventually(() => server.watchCount === Math.max(1, namespaces.length));
    changes.length = 0;
    put("c", "one", 7);
    put("b", "one", 7);
    await eventually(() => changes.includes("b/one"));
    expect(changes.includes("c/one")).toBe(namespaces.length === 0);
    expect(cache.get("b/one")?.spec?.size).toBe(7);
  });
});

test("a scoped cache is not synced until every namespace is, and names those that are not", async () => {
  put("a", "one");
  server.fail({ response: 403, reason: "Forbidden", times: 1, matching: /namespaces\/b\// });
  const { cache } = cacheOf(["a", "b"]);
  cache.start();
  await eventually(() => cache.size === 1);
  await eventually(() => cache.unsynced.length === 1);
  expect([cache.hasSynced, cache.unsynced]).toEqual([false, ["widgets/b"]]);
  await eventually(async () => {
    await rig.time.elapse(500);
    return cache.hasSynced;
  });
});

test("a scoped cache has separate metrics for each namespace", async () => {
  put("a", "one");
  put("b", "one");
  put("b", "two");
  const { cache } = cacheOf(["a", "b"]);
  cache.start();
  await cache.synced();
  const items = (name: string) => seriesOf(rig.metrics, "reflector_items", `"${name}"`);
  expect([await items("widgets/a"), await items("widgets/b")]).toEqual([1, 2]);
});
