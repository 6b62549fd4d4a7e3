import { expect, test } from "vitest";
import type { ClusterAccess } from "../../../../../cli/cluster/access/cluster-access.ts";
import { ClusterError } from "../../../../../cli/cluster/cluster-error.ts";
import { strandedClaims } from "../../../../../cli/cluster/status/stranded-claims.ts";
import { storedKinds } from "../../../../../resources/index.ts";
import { demandManifest } from "../../../../support/manifests.ts";

const named = (name: string) => ({ metadata: { name } });

function setOf(name: string) {
  const annotations = { "spillway.dev/state-volume": "queue" };
  const template = { metadata: { labels: { app: name }, annotations } };
  return { ...named(name), spec: { replicas: 1, template } };
}

const claims = ["queue-web-0", "queue-web-1", "queue-web-2", "data-web-2", "queue-other-2"];

const listAll = async ({ kind }: { readonly kind: string }) =>
  kind === "StatefulSet" ? [setOf("web"), setOf("other")] : claims.map(named);

/** web-0 is being replaced, and web-1 is still handing its queue over. */
function problemsWith(durability: string, list: unknown = listAll) {
  const manifest = demandManifest((it) => (it.spec.queue = { durability }));
  Object.assign(manifest.metadata, {
    namespace: "shop",
    uid: "u",
    resourceVersion: "1",
    generation: 1,
  });
  const seen = {
    namespace: "shop",
    demands: [storedKinds.Demand.read(manifest)],
    pods: [named("web-1")],
  };
  return strandedClaims({ list } as Pick<ClusterAccess, "list">, seen);
}

test("status reports the queue claim of a removed replica, and no other claim", async () => {
  expect(await problemsWith("Disk")).toEqual([
    { code: "QUEUE_STRANDED", text: expect.stringMatching(/thumbnails.*queue-web-2/) },
  ]);
  expect(await problemsWith("Memory")).toEqual([]);
});

test("status still works for a user who may not list claims", async () => {
  const forbidden = new ClusterError("FORBIDDEN", { text: "no", remedy: "" });
  expect(await problemsWith("Disk", () => Promise.reject(forbidden))).toEqual([]);
});
