/** Tests relists in a cache that has a small quota for each namespace. */
import { expect, onTestFinished, test, vi } from "vitest";
import {
  NamespaceQuota,
  reloadMs,
} from "../../../../../operator/controller/quota/namespace-quota.ts";
import { ApiError } from "../../../../../operator/kubernetes/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { FakeApiServer } from "../../../../support/fake-api-server.ts";
import { runtimeRig, type Widget, widget, widgets, widgetsPath } from "../../runtime-rig.ts";

/** It has room for a and b, and has left out c. */
async function fullCache() {
  const server = await FakeApiServer.start();
  const rig = runtimeRig();
  const client = rig.client(server);
  const quota = new NamespaceQuota({ ...rig, client, namespaceQuotaBytes: 2 });
  const sizeOf = ({ spec }: Widget) => spec?.size ?? 0;
  const cache = quota.cache({ resource: widgets, namespaces: [] }, sizeOf);
  onTestFinished(async () => {
    quota.stop();
    await cache.stop();
    await client.close();
    await server.stop();
  });
  for (const name of ["a", "b", "c"]) server.put(widgetsPath, widget(name));
  cache.start();
  await cache.synced();
  const list = client.list.bind(client);
  return {
    server,
    client,
    cache,
    quota,
    state: () => [
      cache
        .list()
        .map((it) => it.metadata.name)
        .join(""),
      quota.isFull("default"),
    ],
    remove: async (name: string): Promise<void> => {
      server.remove(`${widgetsPath}/${name}`);
      await eventually(() => cache.get(`default/${name}`) === undefined);
    },
    /** @param meanwhile happens while the page is on its way. */
    listAgain: async (meanwhile?: () => Promise<unknown>): Promise<void> => {
      const came = Promise.withResolvers<void>();
      vi.spyOn(client, "list").mockImplementationOnce(async (...query) => {
        const page = await list(...query);
        await meanwhile?.();
        setImmediate(came.resolve);
        return page;
      });
      await rig.time.elapse(reloadMs);
      await came.promise;
    },
  };
}

test("a namespace stays full until a relist fits into its quota", async () => {
  const { state, remove, listAgain } = await fullCache();
  await listAgain();
  expect(state()).toEqual(["ab", true]);
  await remove("a");
  expect(state()).toEqual(["b", true]);
  await listAgain();
  expect(state()).toEqual(["bc", false]);
});

test("an object that grows beyond the quota stays cached in its old version", async () => {
  const { server, cache, quota, remove, listAgain } = await fullCache();
  await remove("a");
  await listAgain();
  server.put(widgetsPath, widget("b", 5));
  await eventually(() => quota.isFull("default"));
  expect(cache.get("default/b")?.spec).toEqual({ size: 1 });
});

test("a relist does not restore an object that was deleted meanwhile", async () => {
  const { state, remove, listAgain } = await fullCache();
  await listAgain(() => remove("a"));
  expect(state()).toEqual(["bc", false]);
});

test("a relist is discarded if another object was dropped meanwhile", async () => {
  const { server, state, remove, listAgain } = await fullCache();
  await listAgain(() => {
    server.put(widgetsPath, widget("d"));
    return remove("a");
  });
  expect(state()).toEqual(["b", true]);
});

test("a page that is too large is requested again in smaller pages", async () => {
  const { client, state, remove, listAgain } = await fullCache();
  await remove("a");
  vi.spyOn(client, "list").mockRejectedValueOnce(new ApiError("ANSWER_TOO_LARGE", "too large"));
  await listAgain();
  expect(state()).toEqual(["bc", false]);
});

test("an object that shrinks frees no quota, because its old version may still be in use", async () => {
  const { server, cache, state, listAgain } = await fullCache();
  server.put(widgetsPath, widget("b", 0));
  await eventually(() => cache.get("default/b")?.spec?.size === 0);
  await listAgain();
  expect(state()).toEqual(["ab", true]);
});
