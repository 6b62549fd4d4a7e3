import { writeFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import { join } from "node:path";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { ClusterAccess } from "../../../../../cli/cluster/access/cluster-access.ts";
import { types } from "../../../../../cli/cluster/resources.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { fakeCluster } from "../fake-cluster.ts";

afterEach(() => {
  vi.unstubAllEnvs();
});

async function accessTo(answer: RequestListener): Promise<ClusterAccess> {
  const access = await ClusterAccess.open({ path: await fakeCluster(answer) });
  onTestFinished(() => access.close());
  return access;
}

function pods(from: number, count: number, next: string): string {
  const items = Array.from({ length: count }, (_, n) => ({ metadata: { name: `p${from + n}` } }));
  return JSON.stringify({ metadata: { resourceVersion: "1", continue: next }, items });
}

describe("a kubeconfig", () => {
  test("that is missing gives an error that mentions KUBECONFIG", async () => {
    vi.stubEnv("KUBECONFIG", undefined);
    vi.stubEnv("HOME", temporaryFolder());
    await expect(ClusterAccess.open({})).rejects.toMatchObject({
      code: "NO_KUBECONFIG",
      message: expect.stringContaining("KUBECONFIG"),
    });
  });

  test("without the requested context gives an error that names the context", async () => {
    const path = join(temporaryFolder(), "kubeconfig");
    writeFileSync(path, "contexts: []");
    await expect(ClusterAccess.open({ path, context: "prod" })).rejects.toMatchObject({
      code: "KUBECONFIG_INVALID",
      message: expect.stringContaining("no context prod"),
    });
  });
});

describe("a list of objects", () => {
  test("is read page by page", async () => {
    const asked: string[] = [];
    const access = await accessTo((request, response) => {
      asked.push(request.url ?? "");
      response.end(asked.length === 1 ? pods(0, 2, "more") : pods(2, 1, ""));
    });
    const found = await access.list(types.pods, { namespace: "shop" });
    expect(found?.map(({ metadata }) => metadata.name)).toEqual(["p0", "p1", "p2"]);
    expect(asked).toEqual([
      "/api/v1/namespaces/shop/pods?limit=500",
      "/api/v1/namespaces/shop/pods?limit=500&continue=more",
    ]);
  });

  test("that never ends is refused, not truncated", async () => {
    const access = await accessTo((_request, response) => void response.end(pods(0, 9_000, "on")));
    await expect(access.list(types.pods, {})).rejects.toMatchObject({ code: "TOO_MANY_OBJECTS" });
  });

  test("is undefined for a type that is not served, as is a missing object", async () => {
    const access = await accessTo((_request, response) => void response.writeHead(404).end("{}"));
    expect(await access.list(types.demands, {})).toBeUndefined();
    expect(await access.find(types.leases, { namespace: "a", name: "b" })).toBeUndefined();
  });
});
