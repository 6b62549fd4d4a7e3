import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { ReportSchema } from "../../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Participants } from "../../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import {
  type ControllerRig,
  controllerRig,
  shopDemand,
  shopPaths,
  shopPod,
  shopTier,
} from "../controller-rig.ts";
import { injectionSettings } from "../../../unit/operator/injection/injection-settings.ts";

let rig: ControllerRig;

beforeEach(async () => {
  rig = await controllerRig();
});

afterEach(async () => {
  await rig.stop();
});

const { pods, tiers } = shopPaths;
const settingsMap = "/api/v1/namespaces/spillway-system/configmaps";
const sets = "/apis/apps/v1/namespaces/shop/statefulsets";

const shared = () => shopTier("carts", (it) => (it.spec.relief = {}));

function reliefPod(name: string, tier = "carts", zone = "") {
  return shopPod(name, { "spillway.dev/relief": tier, "topology.kubernetes.io/zone": zone });
}

/** @returns uid of a pod. */
function put(pod: object & { readonly metadata: { readonly name: string } }): string {
  return rig.server.put(pods, pod).metadata.uid ?? "";
}

/** Three pods keep the sessions of the tier. */
function putSet(ring = "7 3 3 3"): void {
  const labels = { "spillway.dev/relief": "carts" };
  const marks = { labels, annotations: { "spillway.dev/ring": ring } };
  rig.server.put(sets, { metadata: { name: "carts-relief", ...marks } });
}

/** How a pod was told that sessions are shared; undefined: not at all. */
function participantsAt(pod: string): Participants | undefined {
  const [tier] = rig.sidecars.assigned.get(pod)?.tiers ?? [];
  return tier?.part.value.type === "resource" ? tier.part.value.resource.participants : undefined;
}

describe("pods of a SessionTier with relief", () => {
  test("learn of each other: fronts get the relief pods, and relief pods get the fronts", async () => {
    rig.server.put(tiers, shared());
    putSet();
    const web = put(shopPod("web-0"));
    const kept = [0, 1].map((index) => put(reliefPod(`carts-relief-${String(index)}`)));
    await rig.lead();
    const owners = [...kept, ""].map((nodeId, index) => {
      return expect.objectContaining({ name: `carts-relief-${String(index)}`, nodeId }) as unknown;
    });
    await rig.until(() => participantsAt("web-0") !== undefined, "the web pod told");
    expect(participantsAt("web-0")).toMatchObject({ fronts: [], owners, epoch: 7n });
    await rig.until(() => participantsAt("carts-relief-0")?.fronts[0] === web, "the other told");
    expect(participantsAt("carts-relief-0")?.hashSeed).toBe(participantsAt("web-0")?.hashSeed);
    // One that comes is told to all, and one that goes.
    const third = put(reliefPod("carts-relief-2"));
    await rig.until(
      () => participantsAt("web-0")?.owners[2]?.nodeId === third,
      "the third one told",
    );
    const second = put(shopPod("web-1"));
    const fronts = () => participantsAt("carts-relief-0")?.fronts ?? [];
    await rig.until(() => fronts().includes(second), "a second web pod told");
    rig.server.remove(`${pods}/web-1`);
    await rig.until(() => !fronts().includes(second), "it is gone");
  });

  test("get the next owners in advance, and a new epoch at once", async () => {
    rig.server.put(tiers, shared());
    putSet("7 3 4 4");
    put(shopPod("web-0"));
    for (const index of [0, 1, 2, 3]) put(reliefPod(`carts-relief-${String(index)}`));
    await rig.lead();
    const toldOf = (pod: string) => {
      const { owners = [], nextOwners = [], epoch = 0n } = participantsAt(pod) ?? {};
      return [owners.length, nextOwners.length, Number(epoch)].join(" ");
    };
    const pods = ["web-0", "carts-relief-0", "carts-relief-3"];
    await rig.until(() => pods.every((pod) => toldOf(pod) === "3 4 7"), "both lists told");
    putSet("8 4 4 4");
    await rig.until(() => pods.every((pod) => toldOf(pod) === "4 0 8"), "the new one told");
    putSet("10 3 3 4");
    await rig.until(() => participantsAt("carts-relief-3") === undefined, "one that keeps none");
  });

  test("get the zones and nodes of the epoch, not the current ones of the pods", async () => {
    rig.server.put(tiers, shared());
    putSet("7 4 4 4 a/w,/x,,a/w a/w,/x,/x,a/z");
    put(shopPod("web-0"));
    put(reliefPod("carts-relief-0", "carts", "moved"));
    await rig.lead();
    await rig.until(() => participantsAt("web-0") !== undefined, "the web pod told");
    const { owners = [], nextOwners = [] } = participantsAt("web-0") ?? {};
    const places = [owners, nextOwners].map((all) => all.map((it) => it.zone + it.host).join());
    expect(places).toEqual(["a1,2,0,a1", "a1,2,2,a4"]);
  });

  test("are isolated: a relief pod is selected only by its own tier", async () => {
    rig.server.put(tiers, shared());
    putSet();
    const everything = shopDemand("any", (it) => {
      it.spec.selector = { matchExpressions: [{ key: "app", operator: "NotIn", values: ["x"] }] };
    });
    rig.server.put(shopPaths.demands, everything);
    put(reliefPod("carts-relief-0"));
    put(reliefPod("other-relief-0", "other"));
    // Somebody gave it the label.
    put(reliefPod("stranger"));
    await rig.lead();
    await rig.until(
      () => rig.sidecars.assignedResources("carts-relief-0")?.join() === "carts",
      "its tier",
    );
    await rig.until(
      () => rig.sidecars.assignedResources("other-relief-0")?.length === 0,
      "nothing",
    );
    await rig.until(
      () => rig.sidecars.assignedResources("stranger")?.length === 0,
      "nothing of a tier",
    );
  });
});

describe("the StatefulSet of a SessionTier with relief", () => {
  const written = () =>
    rig.server.requests.filter(({ method, url }) => {
      return method === "PATCH" && url.startsWith(`${sets}/carts-relief`);
    });

  test("is written once the settings have a trust bundle, and again when they change", async () => {
    rig.server.put(tiers, shared());
    const settings = (data: object) =>
      rig.server.put(settingsMap, { metadata: { name: "spillway-injection" }, ...{ data } });
    settings({ ...injectionSettings, trustBundle: "" });
    await rig.lead();
    await rig.time.elapse(5_000);
    expect(written()).toEqual([]);
    settings(injectionSettings);
    await rig.until(() => written().length > 0, "a StatefulSet");
    expect(written()[0]?.body).toMatchObject({
      metadata: { ownerReferences: [{ kind: "SessionTier", name: "carts" }] },
      spec: { template: { spec: { containers: [{ image: injectionSettings.image }] } } },
    });
    settings({ ...injectionSettings, image: "another:2" });
    await rig.until(
      () => JSON.stringify(written().at(-1)?.body).includes("another:2"),
      "its image",
    );
    const settled = written().length + 1;
    let looks = 0;
    await rig.until(() => (looks += 1) > 50, "a while");
    expect(written().length, "nothing is written at rest").toBeLessThanOrEqual(settled);
  });

  test("does not flap when two pods alternately report full and empty", async () => {
    rig.server.put(settingsMap, {
      ...{ metadata: { name: "spillway-injection" } },
      ...{ data: injectionSettings },
    });
    const { uid = "" } = rig.server.put(tiers, shared()).metadata;
    await rig.lead();
    await rig.until(() => written().length > 0, "a StatefulSet");
    await rig.time.elapse(5_000);
    const kept = [0, 1, 2].map((index) => put(reliefPod(`carts-relief-${String(index)}`)));
    // Of two writes that are based on one version, the server refuses the second.
    const baseOf = (text: string) => /"resourceVersion":"(\d+)"/.exec(text)?.[1];
    const rings = () =>
      written()
        .map(({ body }) => JSON.stringify(body))
        .filter((it, at, all) => all.map(baseOf).indexOf(baseOf(it)) === at)
        .map((it) => it.match(/"(\d+) 3 3 \d+"/));
    for (let turn = 0; turn < 20; turn += 1) {
      for (const [index, pod] of kept.entries()) {
        const entries = index < 2 && turn % 2 === 0 ? 1_000n : 1n;
        const syncedEpoch = BigInt(rings().at(-1)?.[1] ?? 0);
        const tier = { resource: { uid }, entries, capacity: 100n, syncedEpoch };
        rig.sidecars.reports(pod, uid, create(ReportSchema, { tiers: [tier] }));
      }
      let looks = 0;
      await rig.until(() => (looks += 1) > 5, "what follows");
    }
    const pods = rings().flatMap((it) => it?.[0].split(" ").at(-1) ?? []);
    const changes = pods.filter((it, index) => it !== pods[index - 1]);
    expect(changes).toEqual(['3"', '9"']);
  });

  test("records the zones and nodes of the members' pods in a new epoch", async () => {
    const settings = { metadata: { name: "spillway-injection" }, data: injectionSettings };
    rig.server.put(settingsMap, settings);
    const four = shopTier("carts", (it) => (it.spec.relief = { expansion: { minReplicas: 4 } }));
    const { uid = "" } = rig.server.put(tiers, four).metadata;
    putSet("7 4 4 4");
    const status = { phase: "Running", conditions: [{ type: "Ready", status: "True" }] };
    const members = [0, 1, 2, 3].map((at) => {
      const pod = { ...reliefPod(`carts-relief-${String(at)}`, "carts", "eu-1a"), status };
      const scheduled = { ...pod, spec: { nodeName: `n${String(at % 3)}` } };
      return put(scheduled);
    });
    await rig.lead();
    const report = create(ReportSchema, { tiers: [{ resource: { uid }, syncedEpoch: 7n }] });
    for (const pod of members) rig.sidecars.reports(pod, uid, report);
    const ring = '"8 4 4 4 ,,, eu-1a/n0,eu-1a/n1,eu-1a/n2,eu-1a/n0"';
    const isWritten = () => JSON.stringify(written()).includes(ring);
    await rig.until(isWritten, "the next epoch");
  });

  test("is recreated when it is deleted, and left alone while reconciling is paused", async () => {
    rig.server.put(settingsMap, {
      ...{ metadata: { name: "spillway-injection" } },
      ...{ data: injectionSettings },
    });
    rig.server.put(tiers, shared());
    rig.server.put(
      tiers,
      shopTier("paused", (it) => {
        it.spec.relief = {};
        it.metadata.annotations = { "spillway.dev/reconcile": "paused" };
      }),
    );
    await rig.lead();
    await rig.until(() => written().length > 0, "a StatefulSet");
    await rig.time.elapse(5_000);
    const count = written().length;
    rig.server.remove(`${sets}/carts-relief`);
    await rig.until(() => written().length > count, "another one");
    expect(rig.server.requests.filter(({ url }) => url.includes("paused-relief"))).toEqual([]);
  });
});

describe("the relay pods of a SessionTier", () => {
  const deployments = "/apis/apps/v1/namespaces/shop/deployments";
  const relayed = (relay: object | undefined) =>
    shopTier("carts", (it) => {
      Object.assign(it.spec, { relief: {}, relay });
      it.metadata.generation = relay === undefined ? 2 : 1;
    });

  function putRelay(name: string, state: "starting" | "ready" | "terminating" | "evicted"): string {
    const { metadata, status } = shopPod(name, { "spillway.dev/relay": "carts" });
    const conditions = [{ type: "Ready", status: state === "starting" ? "False" : "True" }];
    const deletion = state === "terminating" && { deletionTimestamp: "2026-01-01T00:00:30Z" };
    const phase = state === "evicted" ? "Failed" : "Running";
    const pod = {
      metadata: { ...metadata, ...deletion },
      status: { ...status, phase, conditions },
    };
    return put(pod);
  }

  const relaysAt = (pod: string, ...uids: readonly string[]) =>
    rig.until(
      () => participantsAt(pod)?.relays.join() === uids.toSorted().join(),
      `relays at ${pod}`,
    );

  async function lead(): Promise<string> {
    rig.server.put(tiers, relayed({}));
    putSet();
    put(reliefPod("carts-relief-0"));
    const web = put(shopPod("web-0"));
    await rig.lead();
    return web;
  }

  test("are known to relief pods before fronts use them, and until they have terminated", async () => {
    await lead();
    const relay = putRelay("carts-relay-a", "starting");
    await relaysAt("carts-relief-0", relay);
    await relaysAt("carts-relay-a", relay);
    await relaysAt("web-0");
    putRelay("carts-relay-a", "ready");
    await relaysAt("web-0", relay);
    putRelay("carts-relay-a", "terminating");
    await relaysAt("web-0");
    expect(participantsAt("carts-relief-0")?.relays).toEqual([relay]);
    expect(participantsAt("carts-relay-a")?.relays).toEqual([relay]);
    putRelay("carts-relay-a", "evicted");
    await relaysAt("carts-relief-0");
  });

  test("get the fronts and the relief pods, do not count as fronts, and can be dialled", async () => {
    const web = await lead();
    const relay = putRelay("carts-relay-a", "ready");
    await relaysAt("carts-relay-a", relay);
    expect(participantsAt("carts-relay-a")).toMatchObject({ fronts: [web], epoch: 7n });
    const { servedTierUid, tiers: [tier] = [] } = rig.sidecars.assigned.get("carts-relay-a") ?? {};
    expect(servedTierUid).toBe(tier?.uid);
    const second = put(shopPod("web-1"));
    await rig.until(() => participantsAt("carts-relay-a")?.fronts[1] === second, "a second front");
  });

  test("are withdrawn from the fronts when `relay` is removed, and can still drain", async () => {
    await lead();
    const relay = putRelay("carts-relay-a", "ready");
    await relaysAt("web-0", relay);
    rig.server.put(tiers, relayed(undefined));
    await relaysAt("web-0");
    expect(participantsAt("carts-relief-0")?.relays).toEqual([relay]);
    expect(participantsAt("carts-relay-a")?.relays).toEqual([relay]);
  });

  test("have a Deployment that is restored when it is deleted, until `relay` is removed", async () => {
    const settings = { metadata: { name: "spillway-injection" }, data: injectionSettings };
    rig.server.put(settingsMap, settings);
    const sent = (method: string) =>
      rig.server.requests.filter((it) => it.method === method && it.url.startsWith(deployments));
    await lead();
    await rig.until(() => sent("PATCH").length > 0, "a Deployment");
    expect(sent("PATCH")[0]?.body).toMatchObject({ spec: { replicas: 2 } });
    await rig.time.elapse(5_000);
    const count = sent("PATCH").length;
    rig.server.remove(`${deployments}/carts-relay`);
    await rig.until(() => sent("PATCH").length > count, "another one");
    expect(sent("DELETE")).toEqual([]);
    rig.server.put(tiers, relayed(undefined));
    await rig.until(() => sent("DELETE").length > 0, "its deletion");
  });
});
