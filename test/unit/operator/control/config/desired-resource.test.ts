import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import {
  retainedDemand,
  sharedTier,
} from "../../../../../operator/control/config/desired-resource.ts";
import type { ResponseKind } from "../../../../../operator/control/hub/attachment.ts";
import {
  AcknowledgementSchema,
  ReportSchema,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { ParticipantsSchema } from "../../../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { ConfigCache } from "../../../../../sidecar/control/protocol/index.ts";
import { testCapability, testDemand, testPod, testTier } from "../control-rig.ts";
import { HubRig } from "../hub-rig.ts";
import { readable, storedDemand } from "../../reconcile/reconcile-rig.ts";

function take(held: ConfigCache, told: readonly ResponseKind[]): void {
  for (const it of told) {
    if (it.case === "descriptorSet") held.addDescriptorSet(it.value);
    else if (it.case === "configDelta") expect(held.applyConfig(it.value)).toBe("applied");
  }
}

function uids(held: ConfigCache) {
  return held.resources().map(({ uid }) => uid);
}

/** What a sidecar holds of these Demands when the operator that told them is gone. */
function heldOf(demands: readonly ReturnType<typeof testDemand>[]) {
  const before = HubRig.leading();
  const pod = before.assign(testPod(), { demands: [...demands] });
  const held = new ConfigCache();
  take(held, before.takeAll(before.attach(pod)));
  return { pod, held };
}

test("a sidecar retains a resource that a new leader cannot resolve, until it is deleted", () => {
  const first = testDemand();
  const second = testDemand();
  const third = testDemand();
  const { pod, held } = heldOf([first, second, third]);
  expect(uids(held)).toHaveLength(3);

  const after = HubRig.leading();
  const { uid, namespace, name } = first;
  const kept = retainedDemand({ uid, namespace, name, spec: readable(storedDemand()).spec });
  after.assign(pod, { demands: [kept], unreadUids: [second.uid] });
  const { configVersion } = held;
  const stream = after.attach(pod, configVersion === undefined ? {} : { configVersion });
  take(held, after.takeAll(stream));
  expect(uids(held)).toEqual([first.uid, second.uid]);
  expect(held.descriptorSets()).toHaveLength(1);

  after.assign(pod, { demands: [kept] });
  take(held, after.takeAll(stream));
  expect(uids(held)).toEqual([first.uid]);
});

test("reports about a retained resource are accepted like any other", () => {
  const rig = HubRig.leading();
  const { uid, namespace, name, route } = testDemand();
  const kept = retainedDemand({ uid, namespace, name, spec: readable(storedDemand()).spec });
  expect(kept.route).toBe(route);
  const { pod, stream } = rig.attached({ demands: [kept], unreadUids: ["unread"] });
  const demands = [uid, "unread"].map((each) => ({ resource: { uid: each, generation: 1n } }));
  rig.send(stream, { case: "report", value: create(ReportSchema, { demands }) });
  const known = rig.hub.sidecar(pod.uid)?.report?.demands.map(({ resource }) => resource?.uid);
  expect(known).toEqual([uid]);
  expect(rig.takeAll(stream).map((it) => it.case)).not.toContain("refusal");
});

test("a sidecar becomes a peer for a retained Demand once it acknowledges that Demand", () => {
  const rig = HubRig.leading();
  const { uid, namespace, name } = testDemand();
  const kept = retainedDemand({ uid, namespace, name, spec: readable(storedDemand()).spec });
  const worker = rig.attached({ capabilities: [testCapability()] }, testPod("worker-0"));
  const pod = rig.assign(testPod(), { demands: [kept], ips: ["10.0.0.8"] });
  const stream = rig.attach(pod, { peerAddress: { addresses: ["10.0.0.8"], port: 7_000 } });
  rig.elapse(1_000);
  const hosts = () =>
    rig
      .takeAll(worker.stream)
      .flatMap((it) => (it.case === "peersDelta" ? it.value.peers : []))
      .map(({ nodeId }) => nodeId);
  expect(hosts()).toEqual([]);
  const acknowledgement = { resources: [{ resource: { uid, generation: 1n } }] };
  rig.send(stream, {
    case: "acknowledgement",
    value: create(AcknowledgementSchema, acknowledgement),
  });
  rig.elapse(1_000);
  expect(hosts()).toEqual([pod.uid]);
});

test("the digest of a retained Demand depends on its uid and on what peers learn of it", () => {
  const spec = readable(storedDemand()).spec;
  const names = { namespace: "shop", name: "thumbnails" };
  const digests = [
    retainedDemand({ ...names, uid: "a", spec }),
    retainedDemand({ ...names, uid: "b", spec }),
    retainedDemand({ ...names, uid: "a", spec: { ...spec, maxProviders: spec.maxProviders + 1 } }),
  ].map(({ part }) => part.digest);
  expect(new Set(digests).size).toBe(3);
});

test("a shared tier is built once for all pods that have the same participants", () => {
  const tier = testTier();
  const participants = create(ParticipantsSchema, { epoch: 7n });
  const made = sharedTier(tier, participants);
  expect(sharedTier(tier, participants)).toBe(made);
  const next = sharedTier(tier, create(ParticipantsSchema, { epoch: 8n }));
  expect(next.part.digest).not.toBe(made.part.digest);
});
