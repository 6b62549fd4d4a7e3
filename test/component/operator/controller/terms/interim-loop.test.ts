/** The operator's part in interim pods and evictions. test/sim has the protocol. */
import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { termFromStored } from "../../../../../operator/controller/terms/term-store.ts";
import { ReportSchema } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { injectionSettings } from "../../../../unit/operator/injection/injection-settings.ts";
import type { Json } from "../../../../support/manifests.ts";
import {
  type ControllerRig,
  controllerRig,
  shopDemand,
  shopPaths,
  shopPod,
} from "../../controller-rig.ts";

const deployments = "/apis/apps/v1/namespaces/shop/deployments";
const interimLabels = { "spillway.dev/interim": "true" };
const deleted = { deletionTimestamp: "2026-01-01T00:00:30Z" };

let rig: ControllerRig;

beforeEach(async () => {
  rig = await controllerRig();
  const settings = { metadata: { name: "spillway-injection" }, data: injectionSettings };
  rig.server.put("/api/v1/namespaces/spillway-system/configmaps", settings);
});

afterEach(() => rig.stop());

const put = (collection: string, object: Json): Json => rig.server.put(collection, object);
const get = (path: string): Json => rig.server.get(path);

function putPod(name: string, metadata: Json = {}, spec = {}) {
  const pod = shopPod(name, metadata.labels);
  const { uid } = get(`${shopPaths.pods}/${name}`)?.metadata ?? {};
  const resources = { limits: { memory: "1Gi" } };
  const stored = put(shopPaths.pods, {
    ...pod,
    metadata: { ...metadata, ...pod.metadata, ...(uid && { uid }) },
    spec: {
      nodeName: `node-${name}`,
      initContainers: [{ name: "spillway-sidecar", resources }],
      ...spec,
    },
  });
  return { pod: name, uid: stored.metadata.uid, incarnation: 1 };
}

function putQueue(name: string, members: Json) {
  const term = { number: 7, queueId: 100, primarySince: 5, ...members };
  const demand = shopDemand(name, (it) => (it.status = { term }));
  const { uid } = put(shopPaths.demands, demand).metadata;
  const report = (hasState: boolean) => {
    const status = { term: termFromStored(term), replica: undefined, isCurrent: false, hasState };
    const more = { incarnation: 1n, queues: new Map([[uid, { report: status }]]) };
    rig.sidecars.reports(term.primary.uid, uid, create(ReportSchema), more);
  };
  return { uid, report, term: () => get(`${shopPaths.demands}/${name}`).status.term };
}

const interim = () => get(`${deployments}/spillway-interim`);
const owners = () =>
  interim()
    ?.metadata.ownerReferences.map(({ name }: Json) => name)
    .sort()
    .join();
const evict = (name: string, isDryRun = false) =>
  rig.loops.reviewEviction({ namespace: "shop", name, isDryRun });

/** Lets time pass, and the requests that it causes finish. */
async function settle() {
  let rounds = 0;
  await rig.until(() => ++rounds > 20, "a second");
}

describe("interim pods", () => {
  test("start when the last pod of a queue with state stops, and follow that pod", async () => {
    const tolerations = [{ key: "gpu", operator: "Exists" }];
    const followed = {
      nodeSelector: { pool: "a" },
      imagePullSecrets: [{ name: "pull" }],
      tolerations,
    };
    const others = [
      { operator: "Exists" },
      { key: "node.kubernetes.io/unschedulable", operator: "Exists" },
    ];
    const spec = {
      ...followed,
      priorityClassName: "system-node-critical",
      tolerations: [...tolerations, ...others],
    };
    putQueue("mails", { primary: putPod("a", {}, spec) }).report(true);
    await rig.lead();
    await settle();
    expect(interim()).toBeUndefined();
    putPod("a", deleted, spec);
    await rig.until(() => owners() === "mails", "the Deployment");
    const { replicas, template } = interim().spec;
    expect(replicas).toBe(2);
    expect(template.spec).toMatchObject({ ...followed, terminationGracePeriodSeconds: 600 });
    expect(template.spec.shareProcessNamespace, "an early SIGTERM must end it").toBe(true);
    expect(template.spec.priorityClassName).toBeUndefined();
    expect(template.spec.containers[0].resources).toMatchObject({
      requests: { cpu: "150m" },
      limits: { memory: "1024Mi" },
    });
    expect(rig.sidecars.notices.at(-1)?.isPodStarting).toBe(true);
  });

  test("follow the backup if the pod of the primary is gone", async () => {
    const backup = putPod("b", deleted, { nodeSelector: { pool: "b" } });
    putQueue("mails", { primary: { pod: "a", uid: "gone", incarnation: 1 }, backup });
    await rig.lead();
    await rig.until(() => owners() === "mails", "the Deployment");
    expect(interim().spec.template.spec.nodeSelector).toEqual({ pool: "b" });
  });

  test("do not start for a queue without state, and end when the state has gone", async () => {
    const queue = putQueue("mails", { primary: putPod("a", deleted) });
    queue.report(false);
    await rig.lead();
    await settle();
    expect(interim()).toBeUndefined();
    queue.report(true);
    await rig.until(() => owners() === "mails", "the Deployment");
    queue.report(false);
    await rig.until(() => interim() === undefined, "its deletion");
  });

  test("serve all Demands, with a memory limit that is the primaries' sum and only grows", async () => {
    const [a, b] = [putPod("a", deleted), putPod("b")];
    for (const name of ["mails", "pings"]) putQueue(name, { primary: a });
    const late = putQueue("texts", { primary: b });
    const limit = () => interim().spec.template.spec.containers[0].resources.limits.memory;
    await rig.lead();
    await rig.until(() => owners() === "mails,pings", "two owners");
    expect(limit()).toBe("1024Mi");
    expect(interim().metadata.ownerReferences.filter((it: Json) => it.controller)).toHaveLength(1);
    putPod("b", deleted);
    await rig.until(() => owners() === "mails,pings,texts", "three owners");
    expect(limit()).toBe("2048Mi");
    late.report(false);
    await rig.until(() => owners() === "mails,pings", "two owners again");
    expect(limit()).toBe("2048Mi");
  });

  test("match no selector, and get only the Demands that want them", async () => {
    putQueue("mails", { primary: putPod("a", deleted) });
    putQueue("pings", { primary: putPod("b") });
    putPod("interim", { labels: { app: "web", ...interimLabels } });
    await rig.lead();
    await rig.until(() => rig.sidecars.assignedResources("interim")?.length === 1, "a Demand");
    await settle();
    expect(rig.sidecars.assignedResources("interim")).toEqual(["mails"]);
  });

  test.each(["heard them", "reviewed their queue"])(
    "are not deleted by a new leader that has not %s",
    async (what) => {
      const uncached = { pod: "late", uid: "late", incarnation: 1 };
      const primary =
        what === "heard them" ? putPod("interim", { labels: interimLabels }) : uncached;
      rig.server.fail({ response: 500, matching: /^GET .*\/pods\?.*late/, times: Infinity });
      const { uid } = putQueue("mails", { primary });
      const ownerReferences = [{ kind: "Demand", name: "mails", uid }];
      put(deployments, {
        metadata: { name: "spillway-interim", labels: interimLabels, ownerReferences },
      });
      await rig.lead();
      await rig.time.elapse(60_000);
      await settle();
      expect(rig.server.requests.filter(({ method }) => method === "DELETE")).toEqual([]);
      expect(owners()).toBe("mails");
    },
  );

  test("do not start in a namespace that is being deleted, whose pods lose their Demands", async () => {
    rig.server.put("/api/v1/namespaces", { metadata: { name: "shop", ...deleted } });
    putQueue("mails", { primary: putPod("a") });
    await rig.lead();
    await rig.until(() => rig.sidecars.assignedResources("a")?.length === 1, "the Demand");
    putPod("a", deleted);
    await rig.until(() => rig.sidecars.assignedResources("a")?.length === 0, "no Demand");
    expect(interim()).toBeUndefined();
  });
});

describe("an eviction", () => {
  async function leadPair(more = {}) {
    const [primary, backup] = [putPod("a"), putPod("b"), putPod("c")];
    const queue = putQueue("mails", { primary, backup, ...more });
    await rig.lead();
    await settle();
    return queue;
  }

  test("of the second replica waits, which is stored and starts interim pods", async () => {
    const queue = await leadPair();
    expect([evict("b"), evict("c"), evict("unknown")]).toEqual([undefined, undefined, undefined]);
    expect(evict("a")).toMatch(/pod a .* Demand mails.* until 20\d\d-/);
    putPod("b", deleted);
    await rig.until(() => owners() === "mails", "the Deployment");
    expect(queue.term().eviction).toMatchObject({ pod: "a" });
    expect(evict("b"), "a pod that stops already").toBeUndefined();
    putPod("a", deleted);
    await rig.until(() => !queue.term().eviction, "the end of the wait");
  });

  test("that a disruption budget has refused stops counting", async () => {
    await leadPair();
    evict("b");
    await rig.time.elapse(10_000);
    expect(evict("a")).toBeUndefined();
  });

  test("in a dry run gets the same response, and changes nothing", async () => {
    const queue = await leadPair();
    expect([evict("a", true), evict("b", true), evict("b")]).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
    expect(evict("a", true)).toBeDefined();
    putPod("b", deleted);
    await settle();
    expect([queue.term().eviction, interim()]).toEqual([undefined, undefined]);
  });

  test("of a queue without state is admitted", async () => {
    const queue = putQueue("mails", { primary: putPod("a") });
    queue.report(false);
    await rig.lead();
    await settle();
    expect(evict("a")).toBeUndefined();
  });

  function putWait(agoMs: number) {
    const primary = putPod("a");
    const since = new Date(rig.wall.epochMs - agoMs).toISOString().replace(/\.\d+/, "");
    return putQueue("mails", { primary, eviction: { pod: "a", uid: primary.uid, since } });
  }

  test("is admitted ten minutes after its first refusal, also by a new leader", async () => {
    const queue = putWait(590_000);
    await rig.lead();
    expect(evict("a")).toBeDefined();
    await rig.time.elapse(10_000);
    expect(evict("a")).toBeUndefined();
    await rig.until(() => owners() === "mails", "the Deployment");
    await rig.time.elapse(120_000);
    await rig.until(() => !queue.term().eviction && !interim(), "the end of a cancelled drain");
    expect(evict("a"), "the next drain").toBeDefined();
  });

  test("waits ten minutes in all, however many queues its pod has", async () => {
    putWait(590_000);
    putQueue("pings", { primary: putPod("a") });
    await rig.lead();
    expect(evict("a")).toMatch(/Demand mails/);
    for (let minute = 0; minute < 25; minute++) {
      await rig.time.elapse(60_000);
      expect(evict("a")).toBeUndefined();
    }
  });

  test("takes turns with that of the other replica, if a budget refuses both", async () => {
    await leadPair();
    const admitted = [];
    for (let round = 0; round < 8; round++) {
      admitted.push(["b", "a"].filter((it) => !evict(it)).join());
      await rig.time.elapse(5_000);
    }
    expect(admitted).toEqual(["b", "", "a", "", "b", "", "a", ""]);
  });

  test("of a member waits for a leader, for a minute", async () => {
    const [primary, backup] = [putPod("a"), putPod("b"), putPod("c")];
    putQueue("mails", { primary, backup });
    rig.loops.watch();
    await rig.until(() => rig.loops.hasSynced, "the caches");
    const admitted = () => ["a", "b", "c"].filter((it) => !evict(it));
    expect(admitted()).toEqual(["c"]);
    await rig.time.elapse(60_000);
    expect(admitted()).toEqual(["a", "b", "c"]);
    await rig.time.elapse(120_000);
    expect(admitted(), "the next drain").toEqual(["c"]);
  });
});

test("a pod whose sidecar has not attached is listed on its own node", async () => {
  putQueue("mails", { primary: putPod("a") });
  await rig.lead();
  await rig.until(() => rig.sidecars.notices.length > 0, "a notice");
  expect(rig.sidecars.notices[0]?.pods).toMatchObject([{ host: "node-a", incarnation: 0 }]);
});
