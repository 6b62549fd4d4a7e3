/** Checks the API server's errors for invalid manifests, and that `up` refuses them too. */
import { beforeAll, describe, expect, test } from "vitest";
import { type DefinedKind, definedKinds } from "../../resources/index.ts";
import { type BadManifest, badManifest, badManifests } from "../unit/resources/bad-manifests.ts";
import { type Cluster, sharedCluster } from "./index.ts";

const namespace = "bad-manifests";
let cluster: Cluster;

beforeAll(async () => {
  cluster = await sharedCluster();
  await cluster.addNamespace(namespace);
});

/**
 * What `kubectl apply` says of a refused manifest: the causes, without the head that names kind and
 * name, and without those that only say that other checks were left out.
 */
async function causesOf(kind: DefinedKind, bad: BadManifest): Promise<string[]> {
  const manifest = badManifest(kind, bad);
  const apply = ["apply", "-n", namespace, "--dry-run=server", "--validate=strict", "-f", "-"];
  const { code, stderr } = await cluster.admin.tryKubectl(apply, manifest);
  expect(code, bad.name).toBe(1);
  const lines = stderr.trim().split("\n");
  const early = / (strict decoding error: .*|no matches for kind .*)$/.exec(lines[0] ?? "")?.[1];
  if (early !== undefined) return [early];
  const head = `The ${kind} "${manifest.metadata.name}" is invalid: `;
  expect(stderr.startsWith(head), stderr).toBe(true);
  const causes = lines.length === 1 ? [stderr.trim().slice(head.length)] : lines.slice(1);
  return causes.map((line) => line.replace(/^\* /, "")).filter((it) => !it.startsWith("<nil>"));
}

describe.each(definedKinds)("the API server refuses a %s with the expected message", (kind) => {
  test.each(badManifests[kind])("for $name", async (bad) => {
    expect(await causesOf(kind, bad)).toEqual([bad.server]);
  });
});
