/** The message literals that the engines build equal what the generated code decodes. */
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import {
  ToDemandSchema,
  ToWorkerSchema,
} from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { leaseOf } from "../../../../../sidecar/work/core/messages.ts";
import { CapabilityRig } from "../capability-rig.ts";
import { DemandRig, rigContract } from "../../../../support/demand-rig.ts";

test("every message from a demand round-trips through the wire format", () => {
  const demand = new DemandRig({ maxProviders: 1 });
  const worker = demand.worker("worker-0", 1);
  demand.add({ deadlineMs: 100, traceparent: "00-1-2-01" });
  demand.add();
  worker.renew([leaseOf(99, 1)]);
  worker.credit(-1);
  demand.elapse(500);
  demand.open("worker-1").hello();
  demand.open("worker-2").hello({ contract: { ...rigContract, request: "" } });
  demand.handle({ type: "close", code: "SHUTDOWN", reason: "it ends" });
  demand.open("worker-3").hello();
  const cases = new Set<string | undefined>();
  for (const effect of demand.effects) {
    if (effect.type !== "send") continue;
    cases.add(effect.message.kind.case);
    const bytes = toBinary(ToWorkerSchema, effect.message);
    expect(fromBinary(ToWorkerSchema, bytes)).toEqual(effect.message);
  }
  expect([...cases].toSorted()).toEqual([
    "admit",
    "backlog",
    "cancel",
    "creditTaken",
    "deliver",
    "draining",
    "full",
    "incompatible",
    "settled",
    "workers",
  ]);
});

test("every message from a worker round-trips through the wire format", () => {
  const rig = new CapabilityRig({ concurrency: 9 });
  const demand = rig.join("web-0");
  const error = { code: "BAD", message: "no", retryable: true, details: "{}" };
  const call = rig.pull(9);
  demand.deliver(1, 2, 3, 4, 5);
  const leases = rig.pulled(call).map(({ lease }) => lease);
  const verbs = [
    { kind: "complete", result: new Uint8Array([1]) },
    { kind: "fail", error, delayMs: 5 },
    { kind: "reject", error },
    { kind: "release", reason: "x".repeat(5_000) },
    { kind: "heartbeat", progress: "half" },
  ] as const;
  for (const [index, verb] of verbs.entries()) rig.leaseAction(leases[index] ?? "", verb);
  const notReady = { kind: "notReady", port: 80, detail: "503" } as const;
  rig.handle({ type: "notReady", notReady });
  rig.handle({ type: "close", reason: "over" });
  const cases = new Set<string | undefined>();
  for (const effect of rig.effects) {
    if (effect.type !== "send") continue;
    cases.add(effect.message.kind.case);
    const bytes = toBinary(ToDemandSchema, effect.message);
    expect(fromBinary(ToDemandSchema, bytes)).toEqual(effect.message);
  }
  expect([...cases].toSorted()).toEqual([
    "complete",
    "credit",
    "fail",
    "hello",
    "leave",
    "notReady",
    "reject",
    "release",
    "renew",
    "started",
  ]);
  expect(demand.received("release")[0]?.reason).toHaveLength(4_096);
});
