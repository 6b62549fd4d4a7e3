import { expect, test } from "vitest";
import { ScaleClient } from "../../../../../operator/controller/cache/scale-client.ts";
import { pod } from "../../reconcile/reconcile-rig.ts";

const place = { kind: "Deployment", namespace: "shop", name: "worker" } as const;

function read(found: object) {
  const get = () => Promise.resolve({ metadata: { resourceVersion: "11" }, ...found });
  // The one method of the client that is used.
  const scales = new ScaleClient({ get } as never, "spillway-system");
  const selected = [pod("a"), pod("b", { labels: { app: "other" } })].map((it) => ({ pod: it }));
  return scales.read(place, selected, new AbortController().signal);
}

test("a target's pod count includes pods without a sidecar", async () => {
  const found = { spec: { replicas: 4 }, status: { replicas: 3, selector: "app=web" } };
  expect(await read(found)).toEqual({
    found: true,
    replicas: 4,
    pods: 3,
    resourceVersion: "11",
    podUids: new Set(["uid-a"]),
  });
});

test("a target without a status is assumed to have all its replicas", async () => {
  expect(await read({ spec: { replicas: 4 } })).toMatchObject({ replicas: 4, pods: 4 });
});

test.each(["kube-system", "spillway-system"])(
  "a target in %s is not read, because the operator scales nothing there",
  async (namespace) => {
    const get = () => Promise.reject(new Error("asked"));
    const scales = new ScaleClient({ get } as never, "spillway-system");
    const target = scales.read({ ...place, namespace }, [], new AbortController().signal);
    expect(await target).toEqual({ found: false, why: "NotHere" });
  },
);
