/** Runs short jobs on a worker with the most slots that a manifest allows. */
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { ToDemandSchema } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { capabilitySettings } from "../../../../../resources/settings/index.ts";
import { maxChannelCredit } from "../../../../../sidecar/work/core/credit-limits.ts";
import { decodeToDemand, encodeToDemand } from "../../../../../sidecar/work/wire/work-messages.ts";
import { CapabilityRig } from "../capability-rig.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";

const field = capabilitySettings.fields.find(({ name }) => name === "concurrency");
const concurrency = field?.is === "number" ? field.max : NaN;

function wideWorker() {
  const rig = new CapabilityRig({ concurrency });
  const demand = rig.connect("web-0");
  demand.send({
    case: "admit",
    value: { incarnation: 1n, leaseDurationMs: 15_000, mayLeaseAhead: true },
  });
  demand.backlog(10_000);
  let sequence = 0;
  const take = (length: number) => {
    const call = rig.pull(length);
    demand.deliver(...Array.from({ length }, () => ++sequence));
    return rig.pulled(call);
  };
  for (const { lease } of take(999))
    rig.leaseAction(lease, { kind: "complete", result: new Uint8Array() });
  demand.creditTaken();
  return { rig, demand, take };
}

test("a worker that leases ahead gives no more credit than its queue counts", () => {
  const { rig } = wideWorker();
  rig.pull(concurrency);
  expect(rig.snapshot().credit).toBe(maxChannelCredit);
});

test("after a reconnect, a busy worker also keeps the leases of its unconfirmed results", () => {
  const { rig, demand, take } = wideWorker();
  take(concurrency);
  rig.handle({ type: "channelLost", channelId: demand.channel });
  rig.elapse(2_000);
  const [hello] = rig.lastChannel("web-0").received("hello");
  expect(hello?.held.length).toBe(concurrency + 999);
  const message = create(ToDemandSchema, { kind: { case: "hello", value: hello ?? {} } });
  expect(decodeToDemand(encodeToDemand(message)).ok).toBe(true);
  const queue = new DemandRig();
  queue.handle({
    type: "channelOpened",
    channelId: 1,
    peer: { nodeId: "worker-0", incarnation: 3 },
  });
  queue.handle({ type: "message", channelId: 1, message });
  expect(queue.queue.report(queue.nowMs).workers).toHaveLength(1);
});
