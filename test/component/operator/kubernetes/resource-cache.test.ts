import { afterEach, beforeEach, describe, expect, it } from "vitest";
import {
  type ApiClient,
  ResourceCache,
  type ResourceCacheOptions,
  type StoreChange,
} from "../../../../operator/kubernetes/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { FakeApiServer } from "../../../support/fake-api-server.ts";
import { runtimeRig, seriesOf, type Widget, widget, widgets, widgetsPath } from "../runtime-rig.ts";

let server: FakeApiServer;
let client: ApiClient;
let rig: ReturnType<typeof runtimeRig>;
const caches: ResourceCache<Widget>[] = [];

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

function cacheOf(options: Partial<ResourceCacheOptions<Widget>> = {}) {
  const { dependencies, metrics } = rig;
  const settings = { resource: widgets, namespace: "default", ...options };
  const cache = new ResourceCache<Widget>(settings, { client, dependencies, metrics });
  caches.push(cache);
  const changes: string[] = [];
  cache.onChange(({ type, object }) => changes.push(`${type} ${object.metadata.name}`));
  return { cache, changes };
}

async function synced(options: Partial<ResourceCacheOptions<Widget>> = {}) {
  const built = cacheOf(options);
  built.cache.start();
  await built.cache.synced();
  return built;
}

it("a cache requests smaller pages when one would fill the operator's heap", async () => {
  const annotations = { large: "x".repeat(1_500_000) };
  for (let at = 0; at < 7; at++) {
    const metadata = { namespace: "default", name: `w${at}`, annotations };
    server.put(widgetsPath, { metadata });
  }
  const { cache } = await synced({ streamedList: false });
  expect(cache.size).toBe(7);
  const limits = server.requests.map(({ url }) => /limit=\d+/.exec(url)?.[0]);
  expect(limits.slice(0, 4)).toEqual(["limit=500", "limit=63", "limit=8", "limit=1"]);
});

describe.each([{ streamedList: true }, { streamedList: false, pageSize: 2 }])(
  "a cache (streamedList $streamedList)",
  (options) => {
    it("has every object once it is synced, and follows every change", async () => {
      for (const name of ["a", "b", "c", "d", "e"]) server.put(widgetsPath, widget(name));
      const { cache, changes } = await synced(options);
      expect(cache.size).toBe(5);
      expect(changes).toEqual(["a", "b", "c", "d", "e"].map((name) => `upserted ${name}`));
      server.put(widgetsPath, widget("b", 7));
      server.remove(`${widgetsPath}/c`);
      await eventually(() => changes.length === 7);
      expect(cache.get("default/b")?.spec?.size).toBe(7);
      expect(cache.get("default/c")).toBeUndefined();
    });

    it("relists when its resource version is too old, and reports only the changes", async () => {
      for (const name of ["a", "b", "c"]) server.put(widgetsPath, widget(name));
      const { cache, changes } = await synced(options);
      await eventually(() => server.watchCount === 1);
      changes.length = 0;
      await rig.time.elapse(2_000);
      server.endWatches("reset");
      server.put(widgetsPath, widget("b", 2));
      server.remove(`${widgetsPath}/c`);
      server.compact();
      await eventually(async () => {
        await rig.time.elapse(100);
        return changes.length === 2;
      });
      expect(changes.toSorted()).toEqual(["removed c", "upserted b"]);
      expect(cache.hasSynced).toBe(true);
    });
  },
);

describe("a cache", () => {
  it("resumes a closed watch without relisting", async () => {
    server.put(widgetsPath, widget("a"));
    const { changes } = await synced();
    await eventually(() => server.watchCount === 1);
    server.endWatches("end");
    server.put(widgetsPath, widget("b"));
    await eventually(async () => {
      await rig.time.elapse(100);
      return changes.includes("upserted b");
    });
    const lists = server.requests.filter(({ url }) => url.includes("sendInitialEvents"));
    expect(lists.length).toBe(1);
  });

  it("restarts a watch after the idle timeout", async () => {
    await synced({ idleTimeoutMs: 30_000 });
    await eventually(() => server.watchCount === 1);
    await rig.time.elapse(29_000);
    server.bookmark();
    await eventually(async () => {
      await rig.time.elapse(500);
      return (await seriesOf(rig.metrics, "reflector_silences_total")) === 1;
    });
    await eventually(async () => {
      await rig.time.elapse(100);
      return server.requests.length === 2 && server.watchCount === 1;
    });
  });

  it("continues when a handler throws, and still calls the other handlers", async () => {
    const { cache } = cacheOf();
    const seen: string[] = [];
    cache.onChange(() => {
      throw new Error("handler");
    });
    cache.onChange(({ object }) => seen.push(object.metadata.name));
    cache.start();
    await cache.synced();
    server.put(widgetsPath, widget("a"));
    server.put(widgetsPath, widget("b"));
    await eventually(() => seen.length === 2);
    expect(await seriesOf(rig.metrics, "reflector_handler_errors_total")).toBe(2);
    expect(rig.lines).toContain("an error in a change handler. The cache continues");
  });

  it("replays existing objects to a handler that is added late", async () => {
    server.put(widgetsPath, widget("a"));
    const { cache } = await synced();
    const seen: StoreChange<Widget>[] = [];
    cache.onChange((change) => seen.push(change));
    expect(seen).toMatchObject([{ type: "upserted", object: { metadata: { name: "a" } } }]);
  });

  it("closes its watch when stopped, calls no more handlers and cannot restart", async () => {
    const { cache, changes } = await synced();
    await eventually(() => server.watchCount === 1);
    await cache.stop();
    await eventually(() => server.watchCount === 0);
    server.put(widgetsPath, widget("late"));
    cache.start();
    await rig.time.elapse(1_000_000);
    expect(changes).toEqual([]);
    expect(server.requests.length).toBe(1);
    expect(rig.time.timerCount).toBe(0);
  });

  it("rejects synced() with ABORTED if it is stopped before it has synced", async () => {
    server.fail({ response: "silence" });
    const { cache } = cacheOf();
    cache.start();
    const waiting = cache.synced().catch((error: unknown) => error);
    await eventually(() => server.requests.length === 1);
    await cache.stop();
    expect(await waiting).toMatchObject({ code: "ABORTED" });
  });

  it("falls back to pagination if the server does not stream lists", async () => {
    server.fail({ response: 422, matching: /sendInitialEvents/, reason: "Invalid" });
    server.put(widgetsPath, widget("a"));
    const { cache } = await synced();
    expect(cache.list().map(({ metadata }) => metadata.name)).toEqual(["a"]);
    expect(server.requests[1]?.url).toContain("limit=500");
  });

  it.each([false, true])(
    "falls back to pagination if streamed lists fail with 500 (as an ERROR event: %s)",
    async (asEvent) => {
      server.fail({ response: 500, asEvent, matching: /sendInitialEvents/, times: Infinity });
      server.put(widgetsPath, widget("a"));
      const { cache, changes } = cacheOf();
      cache.start();
      await eventually(async () => {
        await rig.time.elapse(100);
        return cache.hasSynced;
      });
      server.put(widgetsPath, widget("b"));
      await eventually(() => changes.length === 2);
      expect(changes).toEqual(["upserted a", "upserted b"]);
    },
  );

  it("honours Retry-After before it lists again", async () => {
    server.fail({ response: 429, retryAfter: 7 });
    const { cache } = cacheOf();
    cache.start();
    await eventually(() => rig.lines.length === 1);
    await rig.time.elapse(6_990);
    expect(server.requests.length).toBe(1);
    await rig.time.elapse(20);
    await cache.synced();
  });

  it.each(["no json\n", '{"type":"ADDED"}\n', "[]\n", '{"type":"ODD","object":{}}\n'])(
    "recovers from a malformed watch event: %j",
    async (text) => {
      const { changes } = await synced();
      await eventually(() => server.watchCount === 1);
      server.writeToWatches(text);
      server.put(widgetsPath, widget("after"));
      await eventually(async () => {
        await rig.time.elapse(100);
        return changes.includes("upserted after");
      });
    },
  );

  it("passes the cached version of an object to the transform of the next version", async () => {
    const seen: (string | undefined)[] = [];
    const transform = (object: Widget, known: Widget | undefined): Widget => {
      seen.push(known?.metadata.resourceVersion);
      return object;
    };
    const first = server.put(widgetsPath, widget("a")).metadata.resourceVersion;
    const { changes } = await synced({ transform });
    server.put(widgetsPath, widget("a"));
    await eventually(() => changes.length === 2, { what: "the change" });
    expect(seen).toEqual([undefined, first]);
  });

  it("strips managedFields and the last-applied annotation, and finds by index", async () => {
    const annotations = { "kubectl.kubernetes.io/last-applied-configuration": "{}", own: "1" };
    const metadata = { name: "a", managedFields: [{ manager: "x" }], annotations };
    server.put(widgetsPath, { metadata, spec: { size: 5 } });
    server.put(widgetsPath, widget("b", 9));
    const bySize = (object: Widget): string[] => [String(object.spec?.size)];
    const { cache } = await synced({ indexes: { size: bySize } });
    const [found] = cache.byIndex("size", "5");
    expect(found?.metadata).not.toHaveProperty("managedFields");
    expect(found?.metadata.annotations).toEqual({ own: "1" });
    server.put(widgetsPath, widget("a", 9));
    await eventually(() => cache.byIndex("size", "9").length === 2);
    expect(cache.byIndex("size", "5")).toEqual([]);
    expect(() => cache.byIndex("shape", "5")).toThrow(/no index shape/);
  });
});
