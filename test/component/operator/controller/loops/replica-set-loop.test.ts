import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { ReplicaSetLoop } from "../../../../../operator/controller/index.ts";
import { FakeApiServer } from "../../../../support/fake-api-server.ts";
import { runtimeRig } from "../../runtime-rig.ts";

const unreachable = 'failed calling webhook "namespace.inject.spillway.dev": connection refused';
const denied = 'admission webhook "pod.inject.spillway.dev" denied the request: hostNetwork';
let server: FakeApiServer;

beforeEach(async () => {
  server = await FakeApiServer.start();
});

afterEach(async () => {
  await server.stop();
});

/** Stores a ReplicaSet as its controller does: with a failure, or else with its pod. */
function put(key: string, message?: string): void {
  const [namespace = "", name = ""] = key.split("/");
  const conditions = [{ type: "ReplicaFailure", message }];
  const status = message === undefined ? { replicas: 1 } : { replicas: 0, conditions };
  const set = { metadata: { name, uid: key }, spec: { replicas: 1 }, status };
  server.put(`/apis/apps/v1/namespaces/${namespace}/replicasets`, set);
}

function patched(): string[] {
  const patches = server.requests.filter(({ method }) => method === "PATCH");
  return patches.map(({ url }) => url.split("/").at(-2) ?? "");
}

function start(watchNamespaces: readonly string[] = []) {
  const rig = runtimeRig();
  const { dependencies, lines } = rig;
  const client = rig.client(server);
  /** The scans that wait for their time. */
  const due: (() => void)[] = [];
  const timers = {
    after: (_: number, scan: () => void) => {
      due.push(scan);
      return () => void due.splice(0);
    },
  };
  const loop = new ReplicaSetLoop({
    client,
    dependencies: { ...dependencies, timers },
    watchNamespaces,
  });
  onTestFinished(async () => {
    await loop.stop();
    await client.close();
  });
  /** Runs a scan to its end. @returns whether another one follows. */
  const scan = async (): Promise<boolean> => {
    due.shift()?.();
    await loop.start();
    return due.length > 0;
  };
  return { scan, lines };
}

test("without a refused ReplicaSet, one scan reads all pages and writes nothing", async () => {
  for (let at = 0; at < 600; at++) put(`shop/web-${at}`);
  put("shop/large", "exceeded quota");
  expect(await start().scan()).toBe(false);
  expect(server.requests.map(({ method }) => method)).toEqual(["GET", "GET", "GET"]);
});

test("a condition is cleared until it stays away, however late it returns", async () => {
  put("shop/web", unreachable);
  const { scan } = start();
  expect([await scan(), await scan(), patched()]).toEqual([true, true, ["web"]]);
  put("shop/web", unreachable);
  expect([await scan(), patched()]).toEqual([true, ["web", "web"]]);
  put("shop/web");
  expect(await scan()).toBe(false);
});

test("the scans end although the webhook denies a pod for good", async () => {
  put("shop/web", denied);
  const { scan } = start();
  expect(await scan()).toBe(true);
  put("shop/web", denied);
  expect([await scan(), patched()]).toEqual([false, ["web"]]);
});

test.each([
  { response: 409, reason: "Conflict", warnings: 0 },
  { response: 403, reason: "Forbidden", warnings: 1 },
])(
  "a patch that meets $reason delays no other, and is repeated",
  async ({ warnings, ...fault }) => {
    put("shop/first", denied);
    put("shop/second", denied);
    server.fail({ ...fault, matching: /^PATCH .*first/ });
    const { scan, lines } = start();
    await scan();
    await scan();
    expect(patched()).toEqual(["first", "second", "first"]);
    expect(lines.filter((line) => line.startsWith("cannot"))).toHaveLength(warnings);
  },
);

test("a namespace with many refused ReplicaSets does not make another wait for all of them", async () => {
  for (let at = 0; at < 150; at++) put(`bank/web-${at}`, denied);
  put("shop/last", unreachable);
  const { scan } = start();
  await scan();
  await scan();
  expect([patched().indexOf("last"), new Set(patched()).size]).toEqual([100, 151]);
});

test("a patch names the version that was read, so it cannot drop a newer condition", async () => {
  put("shop/web", unreachable);
  await start().scan();
  expect(server.requests.find(({ method }) => method === "PATCH")?.body).toEqual({
    metadata: { resourceVersion: expect.any(String) },
    status: { conditions: [] },
  });
});

test("only watched namespaces are scanned, and one that is forbidden delays no other", async () => {
  for (const name of ["bank", "shop", "other"]) put(`${name}/${name}`, unreachable);
  server.fail({ response: 403, reason: "Forbidden", matching: /namespaces\/bank/ });
  const { scan } = start(["bank", "shop"]);
  await scan();
  await scan();
  expect(patched()).toEqual(["shop", "bank"]);
});
