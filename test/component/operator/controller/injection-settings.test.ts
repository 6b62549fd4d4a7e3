import { expect, test } from "vitest";
import { InjectionSettingsCache } from "../../../../operator/controller/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { FakeApiServer } from "../../../support/fake-api-server.ts";
import { runtimeRig } from "../runtime-rig.ts";

const collection = "/api/v1/namespaces/spillway-system/configmaps";

test("the injection settings follow the current content of their ConfigMap", async () => {
  const server = await FakeApiServer.start();
  const { dependencies, metrics, time, ...rig } = runtimeRig();
  const client = rig.client(server);
  const namespace = "spillway-system";
  const cache = new InjectionSettingsCache({ client, dependencies, metrics, namespace });
  const until = (condition: () => boolean) =>
    eventually(async () => {
      await time.elapse(50);
      return condition();
    });
  const put = (name: string, data: object | undefined) =>
    server.put(collection, { metadata: { name }, ...{ data } });
  put("other", { image: "another" });
  cache.start();
  await until(() => cache.hasSynced);
  expect(cache.settings).toBeUndefined();
  put("spillway-injection", undefined);
  await until(() => cache.settings !== undefined);
  expect(cache.settings).toEqual({});
  put("spillway-injection", { image: "ours" });
  await until(() => cache.settings?.["image"] === "ours");
  server.remove(`${collection}/spillway-injection`);
  await until(() => cache.settings === undefined);
  expect(server.requests.every(({ url }) => url.includes("fieldSelector"))).toBe(true);
  await cache.stop();
  await client.close();
  await server.stop();
});
