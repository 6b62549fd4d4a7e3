import { afterEach, beforeEach, expect, test } from "vitest";
import { injectedPod } from "../../../../../operator/injection/index.ts";
import { MissingSidecarsLoop } from "../../../../../operator/controller/index.ts";
import type { RecordedEvent } from "../../../../../operator/kubernetes/index.ts";
import { EventRecorder } from "../../../../../operator/kubernetes/index.ts";
import { createMetrics } from "../../../../../runtime/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { FakeApiServer } from "../../../../support/fake-api-server.ts";
import {
  injectionSettings,
  plainPod,
} from "../../../../unit/operator/injection/injection-settings.ts";
import { runtimeRig } from "../../runtime-rig.ts";

const inject = { "spillway.dev/inject": "true" };
let server: FakeApiServer;

beforeEach(async () => {
  server = await FakeApiServer.start();
});

afterEach(async () => {
  await server.stop();
});

function putNamespace(name: string, labels: object = {}): void {
  server.put("/api/v1/namespaces", { metadata: { name, ...{ labels } } });
}

function putPod(namespace: string, name: string, labels: object = {}, over: object = {}): void {
  const metadata = { name, ...{ labels } };
  server.put(`/api/v1/namespaces/${namespace}/pods`, { metadata, ...over });
}

function rig(watchNamespaces: readonly string[] = []) {
  const { dependencies, metrics: runtimeMetrics, time, lines, ...rest } = runtimeRig();
  const client = rest.client(server);
  const metrics = createMetrics();
  const told: RecordedEvent[] = [];
  const reporter = { reportingController: "spillway.dev/operator", reportingInstance: "test" };
  const components = { client, dependencies, metrics: runtimeMetrics };
  const recorder = new EventRecorder(reporter, components);
  recorder.record = (event) => told.push(event);
  const loop = new MissingSidecarsLoop(
    { operatorNamespace: "spillway-system", watchNamespaces, injects: true },
    { client, dependencies, metrics, recorder },
  );
  const counts = async (): Promise<string[]> =>
    (await metrics.expose()).split("\n").filter((line) => /^spillway_operator_pods/.test(line));
  const until = (condition: () => boolean | Promise<boolean>): Promise<unknown> =>
    eventually(async () => {
      await time.elapse(50);
      return await condition();
    });
  const end = async (): Promise<void> => {
    await loop.stop();
    await client.close();
  };
  return { loop, time, lines, told, counts, until, end };
}

test("a pod without a sidecar is reported if it or its namespace opted in", async () => {
  putNamespace("shop", inject);
  putNamespace("bank");
  putPod("shop", "web");
  putPod("shop", "done", {}, { status: { phase: "Succeeded" } });
  const { spec } = injectedPod(plainPod(), injectionSettings) as { readonly spec: object };
  putPod("shop", "injected", { "spillway.dev/injected": "true" }, { spec });
  putPod("bank", "plain");
  putPod("bank", "asking", inject);
  const { loop, told, counts, until, end } = rig();
  loop.start();
  loop.start();
  await until(() => told.length === 2);
  expect(told.map(({ regarding, reason }) => `${reason} ${regarding.name}`)).toEqual([
    "SidecarMissing web",
    "SidecarMissing asking",
  ]);
  const one = (namespace: string) =>
    `spillway_operator_pods_without_sidecar{namespace="${namespace}"} 1`;
  await until(async () => (await counts()).length === 2);
  expect(await counts()).toEqual([one("shop"), one("bank")]);
  await end();
});

test("the scan repeats every minute, and deleted pods are no longer counted", async () => {
  putNamespace("shop", inject);
  putPod("shop", "web");
  const { loop, time, told, counts, until, end } = rig();
  loop.start();
  await until(async () => (await counts()).length === 1);
  server.remove("/api/v1/namespaces/shop/pods/web");
  await time.elapse(50_000);
  expect(await counts()).toHaveLength(1);
  await time.elapse(10_000);
  await until(async () => (await counts()).length === 0);
  expect(told).toHaveLength(1);
  await end();
});

test("pods are listed in pages, each with the label and field selectors", async () => {
  putNamespace("shop", inject);
  for (let n = 0; n < 600; n++) putPod("shop", `web-${n}`);
  const { loop, counts, until, end } = rig();
  loop.start();
  await until(async () => (await counts()).join().endsWith(" 600"));
  const lists = server.requests.filter(({ url }) => url.startsWith("/api/v1/namespaces/shop/pods"));
  expect(lists).toHaveLength(3);
  for (const { url } of lists) {
    const query = new URL(url, "http://server").searchParams;
    expect(query.get("limit")).toBe("250");
    expect(query.get("labelSelector")).toContain("spillway.dev/injected!=true");
    expect(query.get("fieldSelector")).toContain("status.phase!=Succeeded");
  }
  await end();
});

test("only the watched namespaces are scanned", async () => {
  putNamespace("shop", inject);
  putNamespace("bank");
  putPod("shop", "web");
  putPod("bank", "asking", inject);
  putNamespace("other", inject);
  putPod("other", "web");
  const { loop, told, until, end } = rig(["shop", "bank", "gone"]);
  loop.start();
  await until(() => told.length === 2);
  expect(told.map(({ regarding }) => regarding.namespace)).toEqual(["shop", "bank"]);
  const paths = server.requests.map(({ url }) => url.split("?")[0]);
  await until(() => server.requests.some(({ url }) => url.endsWith("/namespaces/gone")));
  expect(paths.filter((path) => path === "/api/v1/pods" || path === "/api/v1/namespaces")).toEqual(
    [],
  );
  expect(paths.some((path) => path?.includes("/other"))).toBe(false);
  await end();
});

test("a failed scan changes no metric and repeats no event", async () => {
  putNamespace("shop", inject);
  putPod("shop", "web");
  const { loop, time, lines, told, counts, until, end } = rig();
  loop.start();
  await until(async () => (await counts()).length === 1);
  server.fail({ response: 403, reason: "Forbidden", times: 1, matching: /namespaces\?/ });
  await time.elapse(60_000);
  await until(() => lines.some((line) => line.includes("cannot search for pods")));
  expect(await counts()).toHaveLength(1);
  await time.elapse(60_000);
  await until(() => server.requests.length >= 7);
  expect(told).toHaveLength(1);
  await end();
});

test("stop cancels the current scan and all later ones", async () => {
  putNamespace("shop", inject);
  const { loop, time, end } = rig();
  loop.start();
  await loop.stop();
  const before = server.requests.length;
  loop.start();
  await time.elapse(200_000);
  expect(server.requests.length).toBe(before);
  await end();
});

test("pods of the maximum size do not hide other pods from the scan", async () => {
  putNamespace("shop", inject);
  const annotations = { large: "x".repeat(1_500_000) };
  for (let at = 0; at < 7; at++) {
    const metadata = { name: `large-${at}`, annotations };
    server.put("/api/v1/namespaces/shop/pods", { metadata });
  }
  putPod("shop", "web");
  const { loop, told, until, end } = rig();
  loop.start();
  await until(() => told.some(({ regarding }) => regarding.name === "web"));
  expect(told).toHaveLength(8);
  await end();
});
