import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import {
  AcknowledgementSchema,
  AttachRequestSchema,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { testCapability, testDemand, testPod, testTier } from "../control-rig.ts";
import { HubRig } from "../hub-rig.ts";

const pod = testPod();
const none = { resources: 0, generations: 0 };

function rigWith(generation: number) {
  const rig = HubRig.leading();
  const demand = testDemand({ generation });
  const assign = (to: number) => {
    rig.assign(pod, { demands: [testDemand({ uid: demand.uid, generation: to })] });
  };
  assign(generation);
  return { rig, uid: demand.uid, assign };
}

function acknowledge(rig: HubRig, stream: number, { uid, generation }: AnyResource): void {
  const resources = [{ resource: { uid, generation: BigInt(generation) } }];
  const value = create(AcknowledgementSchema, { resources });
  const request = create(AttachRequestSchema, { kind: { case: "acknowledgement", value } });
  rig.handle({ type: "message", stream, request });
}

interface AnyResource {
  readonly uid: string;
  readonly generation: number;
}

test("a sidecar that has acknowledged nothing lags by one generation, whatever its number", () => {
  const { rig } = rigWith(9);
  rig.attach(pod);
  expect(rig.hub.lag()).toEqual({ resources: 1, generations: 1 });
});

test("a sidecar that acknowledged an older generation lags by the difference until it catches up", () => {
  const { rig, uid, assign } = rigWith(2);
  const stream = rig.attach(pod);
  acknowledge(rig, stream, { uid, generation: 2 });
  expect(rig.hub.lag()).toEqual(none);
  assign(5);
  expect(rig.hub.lag()).toEqual({ resources: 1, generations: 3 });
  acknowledge(rig, stream, { uid, generation: 5 });
  expect(rig.hub.lag()).toEqual(none);
});

test("a sidecar that is not attached has no lag", () => {
  const { rig } = rigWith(1);
  expect(rig.hub.lag()).toEqual(none);
  const stream = rig.attach(pod);
  rig.handle({ type: "detached", stream });
  expect(rig.hub.lag()).toEqual(none);
});

test("the lag counts each resource of each sidecar", () => {
  const rig = HubRig.leading();
  for (const name of ["a", "b"]) {
    const each = testPod(name);
    rig.assign(each, {
      demands: [testDemand()],
      capabilities: [testCapability()],
      tiers: [testTier()],
    });
    rig.attach(each);
  }
  expect(rig.hub.lag()).toEqual({ resources: 6, generations: 1 });
});
