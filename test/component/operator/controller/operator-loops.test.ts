import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { CachedPod } from "../../../../operator/controller/cache/cluster-objects.ts";
import { ReportSchema } from "../../../../proto/gen/spillway/control/v1/control_pb.ts";
import {
  type ControllerRig,
  controllerRig,
  putQueue,
  shopCapability,
  shopDemand,
  shopPaths,
  shopPod,
  shopTier,
} from "../controller-rig.ts";

let rig: ControllerRig;

beforeEach(async () => {
  rig = await controllerRig();
});

afterEach(async () => {
  await rig.stop();
});

const { demands, pods } = shopPaths;

const withoutContract = (name: string) =>
  shopDemand(name, (it) => {
    it.spec.contract.schema = { configMapRef: { name: "gone", key: "images.binpb" } };
  });

const unreadable = (name: string) =>
  shopDemand(name, (it) => {
    it.metadata.generation = 2;
    it.spec.maxProviders = "many";
  });

const isTold = (pod: string, ...what: readonly string[]) => {
  const wanted = what.toSorted().join();
  return rig.until(
    () => rig.sidecars.assignedResources(pod)?.join() === wanted,
    `${pod} told ${wanted}`,
  );
};

describe("a Demand that has become unreadable", () => {
  test("is served as before, to the pods that it selected", async () => {
    rig.server.put(demands, shopDemand("thumbnails"));
    rig.server.put(pods, shopPod("web-0"));
    rig.server.put(pods, shopPod("other-0", { app: "other" }));
    await rig.lead();
    await isTold("web-0", "thumbnails");
    rig.server.put(demands, unreadable("thumbnails"));
    rig.server.put(demands, shopDemand("second"));
    await isTold("web-0", "thumbnails", "second");
    rig.server.put(pods, shopPod("web-1"));
    await isTold("web-1", "thumbnails", "second");
    await isTold("other-0");
    rig.server.remove(`${demands}/thumbnails`);
    await isTold("web-0", "second");
  });

  test("is retained by the pods under a new leader, until it is readable again", async () => {
    const { uid = "" } = rig.server.put(demands, unreadable("thumbnails")).metadata;
    rig.server.put(pods, shopPod("web-0"));
    rig.server.put(pods, shopPod("other-0", { app: "other" }));
    await rig.lead();
    await isTold("web-0", uid);
    await isTold("other-0", uid);
    rig.server.put(
      demands,
      shopDemand("thumbnails", (it) => {
        it.metadata.generation = 3;
      }),
    );
    await isTold("web-0", "thumbnails");
    await isTold("other-0");
  });

  test("is removed from the pods when it is deleted", async () => {
    const { uid = "" } = rig.server.put(demands, unreadable("thumbnails")).metadata;
    rig.server.put(pods, shopPod("web-0"));
    await rig.lead();
    await isTold("web-0", uid);
    rig.server.remove(`${demands}/thumbnails`);
    await isTold("web-0");
  });
});

test("a Demand with a JSON contract is served without any ConfigMap", async () => {
  rig.server.fail({ response: 500, matching: /configmaps\//, times: 1_000 });
  const demand = shopDemand("mails", (it) => (it.spec.contract = { json: "mail" }));
  rig.server.put(demands, demand);
  rig.server.put(pods, shopPod("web-0"));
  await rig.lead();
  await isTold("web-0", "mails");
});

describe("a Demand whose contract is gone", () => {
  test("is retained by the pods under a new leader, and their other resources are sent", async () => {
    rig.server.put(demands, withoutContract("thumbnails"));
    rig.server.put(demands, shopDemand("second"));
    rig.server.put(pods, shopPod("web-0"));
    await rig.lead();
    await isTold("web-0", "thumbnails (retained)", "second");
    rig.server.put(
      demands,
      shopDemand("thumbnails", (it) => {
        it.metadata.generation = 2;
      }),
    );
    await isTold("web-0", "thumbnails", "second");
  });
});

describe("a Demand whose contract cannot be fetched", () => {
  test.each([500, 403])(
    "(HTTP %i) does not delay the other resources of its pods",
    async (answer) => {
      rig.server.fail({ response: answer, matching: /configmaps\/gone/, times: 1_000 });
      rig.server.put(demands, withoutContract("thumbnails"));
      rig.server.put(demands, shopDemand("second"));
      rig.server.put(pods, shopPod("web-0"));
      await rig.lead();
      await isTold("web-0", "thumbnails (retained)", "second");
      if (answer !== 403) return;
      const status = () => JSON.stringify(rig.server.get(`${demands}/thumbnails`));
      await rig.until(() => status().includes("ContractUnresolved"), "the refusal");
      expect(status()).toContain("may not read ConfigMap gone");
    },
  );
});

describe("a Demand whose only worker takes no jobs", () => {
  test("is not ready, and names the pod and the reason", async () => {
    const { web, report } = putQueue(rig);
    const capability = shopCapability("thumbnailer");
    const { uid = "" } = rig.server.put(shopPaths.capabilities, capability).metadata;
    const worker = rig.server.put(pods, shopPod("worker-0", { app: "worker" })).metadata.uid ?? "";
    report({ connectedWorkers: [worker] });
    const pool = { resource: { uid }, joinedNodes: [web], notDelivering: "not listening" };
    rig.sidecars.reports(worker, uid, create(ReportSchema, { capabilities: [pool] }));
    await rig.lead();
    const status = () => JSON.stringify(rig.server.get(`${demands}/thumbnails`));
    const wanted = "The application of pod worker-0 takes no jobs: not listening.";
    await rig.until(() => status().includes(wanted), wanted);
  });
});

describe("a pod whose sidecar does not attach to a new leader", () => {
  const authority = (body: string): string =>
    `-----BEGIN CERTIFICATE-----\n${body}\n-----END CERTIFICATE-----\n`;
  const given = (bundle: string) => {
    const env = [{ name: "SPILLWAY_TRUST_BUNDLE", value: bundle }];
    return { ...shopPod("web-0"), spec: { initContainers: [{ name: "spillway-sidecar", env }] } };
  };

  test.each([
    ["was given none of the operator's CAs", authority("b2xk"), "AuthorityReplaced"],
    ["was given one of them", authority("b2xk") + authority("bmV3"), "ReportsStale"],
  ])("gives its Demand the matching condition reason if it %s", async (_, bundle, reason) => {
    rig.trust.bundlePem = authority("bmV3");
    rig.server.put(demands, shopDemand("thumbnails"));
    rig.server.put(pods, given(bundle));
    await rig.lead();
    await rig.time.elapse(15_000);
    const status = () => JSON.stringify(rig.server.get(`${demands}/thumbnails`));
    await rig.until(() => status().includes(`"reason":"${reason}"`), reason);
  });
});

describe("a Capability that scales", () => {
  const target = "/apis/apps/v1/namespaces/shop/deployments/worker";
  const cost = "controller.kubernetes.io/pod-deletion-cost";
  const costOf = (pod: string): unknown => {
    const { metadata } = { ...rig.server.get(`${pods}/${pod}`) } as CachedPod;
    return metadata.annotations?.[cost];
  };

  const scaler = (generation = 1) =>
    shopCapability("scaler", (it) => {
      it.metadata.generation = generation;
      it.spec.selector = { matchLabels: { app: "worker" } };
      it.spec.scale = {
        targetRef: { kind: "Deployment", name: "worker" },
        minReplicas: 0,
        maxReplicas: 4,
        stabilization: "1s",
        idleAfter: "1s",
      };
    });
  const marks = (): number =>
    rig.server.requests.filter(({ method, url }) => method === "PATCH" && /worker-0/.test(url))
      .length;

  const looks = (): number =>
    rig.server.requests.filter(({ method, url }) => method === "GET" && /worker\/scale/.test(url))
      .length;

  /** A Deployment of one idle pod. */
  const putTarget = (): void => {
    const status = { replicas: 1, selector: "app=worker" };
    rig.server.put(target, { metadata: { name: "scale" }, spec: { replicas: 1 }, ...{ status } });
    rig.server.put(pods, { ...shopPod("worker-0", { app: "worker" }), ...{ status: {} } });
  };

  test("to zero for lack of work leaves itself and the Demand of its route ready", async () => {
    putQueue(rig).report();
    const none = { replicas: 0, selector: "app=worker" };
    rig.server.put(target, {
      metadata: { name: "scale" },
      spec: { replicas: 0 },
      ...{ status: none },
    });
    rig.server.put(shopPaths.capabilities, scaler());
    await rig.lead();
    for (const path of [`${shopPaths.capabilities}/scaler`, `${demands}/thumbnails`]) {
      const status = () => JSON.stringify(rig.server.get(path));
      await rig.until(() => status().includes("ScaledToZero"), `${path} scaled to zero`);
    }
  });

  test("starts as many pods as the Demand's maxProviders admits", async () => {
    putQueue(rig, { maxProviders: 3 }).report({ counts: { ready: 500 } });
    const none = { metadata: { name: "scale" }, spec: { replicas: 0 }, status: { replicas: 0 } };
    rig.server.put(target, none);
    rig.server.put(shopPaths.capabilities, scaler());
    await rig.lead();
    const written = () =>
      rig.server.requests.find(
        ({ method, url }) => method === "PATCH" && url.includes("worker/scale"),
      );
    await rig.until(() => written() !== undefined, "the replicas");
    expect(written()?.body).toMatchObject({ spec: { replicas: 3 } });
  });

  test("removes its pod deletion costs when it is deleted, even if the first attempt fails", async () => {
    putTarget();
    rig.server.put(shopPaths.capabilities, scaler());
    await rig.lead();
    await rig.until(() => costOf("worker-0") === "-1000", "the mark");
    rig.server.fail({ response: 500, matching: /^PATCH .*worker-0/, times: 2 });
    rig.server.remove(`${shopPaths.capabilities}/scaler`);
    await rig.until(() => costOf("worker-0") === null, "no mark");
  });

  test("does not retry a permanently rejected request until its spec changes", async () => {
    rig.server.fail({ response: 422, matching: /^PATCH .*worker-0/ });
    putTarget();
    rig.server.put(shopPaths.capabilities, scaler());
    await rig.lead();
    await rig.until(() => marks() === 1, "a refusal");
    await rig.until(() => rig.lines.some((it) => it.includes("refuses this request")), "a line");
    for (const pod of ["worker-1", "worker-2", "worker-3"]) {
      const before = looks();
      rig.server.put(pods, shopPod(pod, { app: "worker" }));
      await rig.time.elapse(60_000);
      await rig.until(() => looks() > before, "another look");
    }
    expect([marks(), costOf("worker-0")]).toEqual([1, undefined]);
    rig.server.put(shopPaths.capabilities, scaler(2));
    await rig.until(() => marks() > 1, "another try");
  });

  test("retries after a 404 from its target, without logging a failure", async () => {
    rig.server.fail({ response: 404, matching: /^PATCH .*worker\/scale/, times: 1 });
    putTarget();
    rig.server.put(shopPaths.capabilities, scaler());
    await rig.lead();
    const scales = () =>
      rig.server.requests.filter(
        ({ method, url }) => method === "PATCH" && /worker\/scale/.test(url),
      );
    await rig.until(() => scales().length === 2, "another try");
    expect(rig.lines.filter((it) => it.includes("reconcile failed"))).toEqual([]);
  });

  test("retries a minute after a 403", async () => {
    rig.server.fail({ response: 403, matching: /^PATCH .*worker-0/ });
    putTarget();
    rig.server.put(shopPaths.capabilities, scaler());
    await rig.lead();
    await rig.until(() => marks() === 1, "a refusal");
    await rig.until(() => rig.lines.some((it) => it.includes("refuses this request")), "a line");
    expect(marks()).toBe(1);
    await rig.time.elapse(60_000);
    await rig.until(() => costOf("worker-0") === "-1000", "the mark");
  });
});

describe("a SessionTier", () => {
  const status = () => JSON.stringify(rig.server.get(`${shopPaths.tiers}/carts`));

  test("is sent to the pods that its front selects, and gets a status", async () => {
    rig.server.put(shopPaths.tiers, shopTier("carts"));
    rig.server.put(pods, shopPod("web-0"));
    rig.server.put(pods, shopPod("other-0", { app: "other" }));
    await rig.lead();
    await isTold("web-0", "carts");
    await isTold("other-0");
    await rig.until(() => status().includes('"Ready"'), "a status");
    expect(status()).toContain('"selectedPods":1');
    rig.server.remove(`${shopPaths.tiers}/carts`);
    await isTold("web-0");
  });
});
