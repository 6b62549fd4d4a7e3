import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { mutatingWebhook } from "../../../../../operator/injection/index.ts";
import {
  discoveryAgentTarget,
  injectionTarget,
  isTrustPublished,
  webhookTarget,
} from "../../../../../operator/controller/index.ts";
import type { ApiClient, ApiObject } from "../../../../../operator/kubernetes/index.ts";
import { FakeApiServer } from "../../../../support/fake-api-server.ts";
import { runtimeRig } from "../../runtime-rig.ts";

let server: FakeApiServer;
let client: ApiClient;

beforeEach(async () => {
  server = await FakeApiServer.start();
  client = runtimeRig().client(server);
});

afterEach(async () => {
  await client.close();
  await server.stop();
});

const writes = () => server.requests.filter(({ method }) => method !== "GET").length;

describe("the injection settings", () => {
  const namespace = "spillway-system";
  const collection = `/api/v1/namespaces/${namespace}/configmaps`;
  const path = `${collection}/spillway-injection`;
  const metadata = { name: "spillway-injection" };
  const place = () => injectionTarget(client, { namespace, operatorVersion: "1.2.3" });

  test("are created with the trust bundle and the operator's version", async () => {
    await place().publish("PEM");
    expect(server.get(path)).toMatchObject({
      data: { trustBundle: "PEM", operatorVersion: "1.2.3" },
    });
  });

  test("are not written if both values are current", async () => {
    const data = { trustBundle: "PEM", operatorVersion: "1.2.3", image: "ours" };
    server.put(collection, { metadata, ...{ data } });
    await place().publish("PEM");
    expect(writes()).toBe(0);
  });

  test.each([
    ["bundle", { trustBundle: "old", operatorVersion: "1.2.3" }],
    ["version", { trustBundle: "PEM", operatorVersion: "1.0.0" }],
  ])("get this leader's %s in place of an outdated one", async (_, data) => {
    server.put(collection, { metadata, ...{ data } });
    await place().publish("PEM");
    expect(server.get(path)).toMatchObject({
      data: { trustBundle: "PEM", operatorVersion: "1.2.3" },
    });
  });

  test("fail the publication if they cannot be read", async () => {
    server.fail({ response: 403, reason: "Forbidden", times: 1 });
    await expect(place().publish("PEM")).rejects.toMatchObject({ code: "FORBIDDEN" });
  });
});

describe("the trust bundle of discovery agents", () => {
  const collection = "/api/v1/namespaces/spillway-discovery/configmaps";
  const path = `${collection}/spillway-trust-bundle`;
  const place = () => discoveryAgentTarget(client, "spillway-discovery");

  test("is written to a ConfigMap in their namespace, and updated when it differs", async () => {
    await place().publish("PEM");
    expect(server.get(path)).toMatchObject({ data: { trustBundle: "PEM" } });
    await place().publish("PEM of later");
    expect(server.get(path)).toMatchObject({ data: { trustBundle: "PEM of later" } });
  });

  test("is not written if it is current", async () => {
    const metadata = { name: "spillway-trust-bundle" };
    server.put(collection, { metadata, ...{ data: { trustBundle: "PEM" } } });
    await place().publish("PEM");
    expect(writes()).toBe(0);
  });
});

describe("the webhook's configuration", () => {
  const collection = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations";
  const manifest = mutatingWebhook({ operatorNamespace: "spillway-system" });
  const caBundle = Buffer.from("PEM").toString("base64");
  const bundles = () => {
    const last = server.requests.at(-1)?.body as {
      readonly webhooks: { readonly name: string; readonly clientConfig: object }[];
    };
    return last.webhooks;
  };

  function put(caBundles: readonly (string | undefined)[]): void {
    const webhooks = (manifest["webhooks"] as { readonly clientConfig: object }[]).map(
      (it, index) => ({
        ...it,
        clientConfig: { ...it.clientConfig, caBundle: caBundles[index] },
      }),
    );
    server.put(collection, { ...manifest, webhooks } as ApiObject);
  }

  test("gets the trust bundle in each webhook, and no other field", async () => {
    put([caBundle, undefined]);
    await webhookTarget(client).publish("PEM");
    const names = (manifest["webhooks"] as { readonly name: string }[]).map(({ name }) => name);
    expect(bundles()).toEqual(names.map((name) => ({ name, clientConfig: { caBundle } })));
  });

  test("is not written if each webhook has the bundle", async () => {
    put([caBundle, caBundle]);
    await webhookTarget(client).publish("PEM");
    expect(writes()).toBe(0);
  });

  test("is not created if it is missing", async () => {
    await expect(webhookTarget(client).publish("PEM")).rejects.toMatchObject({ code: "NOT_FOUND" });
    expect(writes()).toBe(0);
  });
});

test("the trust bundle counts as published once any leader has written one", async () => {
  const namespace = "spillway-system";
  const put = (data: Readonly<Record<string, string>>): void => {
    const metadata = { name: "spillway-injection" };
    server.put(`/api/v1/namespaces/${namespace}/configmaps`, { metadata, ...{ data } });
  };
  expect(await isTrustPublished(client, namespace), "no settings").toBe(false);
  put({ image: "ours" });
  expect(await isTrustPublished(client, namespace), "the chart's settings alone").toBe(false);
  put({ image: "ours", trustBundle: "PEM", operatorVersion: "0.0.1" });
  expect(await isTrustPublished(client, namespace)).toBe(true);
});
