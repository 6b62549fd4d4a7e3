/** The operator stores a report of each sidecar. The parts it does not use must cost no memory. */
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { controlLimits } from "../../../../../operator/control/control-limits.ts";
import { usedReport } from "../../../../../operator/control/hub/selected-report.ts";
import {
  RefusalCode,
  ReportSchema,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { testDemand } from "../control-rig.ts";
import { HubRig } from "../hub-rig.ts";

const resource = { uid: "u", generation: 1n };
const latency = { count: 3n, p50Us: 4n, p99Us: 5n };

test("unused fields of a report, such as latencies, are dropped", () => {
  const counts = { ready: 3 };
  const queue = { resource, counts, connectedWorkers: ["a", "b"] };
  const pool = { resource, running: 1, joinedNodes: ["a"], notDelivering: "no" };
  const used = { demands: [queue], capabilities: [pool], multicast: { known: 1 }, draining: true };
  const report = create(ReportSchema, {
    ...used,
    roundTrip: latency,
    openConnections: 4,
    capabilities: [{ ...pool, slots: 4, credit: 3, idle: { seconds: 1n } }],
  });
  expect(usedReport(report)).toEqual(create(ReportSchema, used));
});

test("a report that names more nodes than the peer limit closes its stream", () => {
  const demand = testDemand();
  const namesNodes = (count: number) => {
    const rig = HubRig.leading();
    const { stream } = rig.attached({ demands: [demand] });
    const all = Array.from({ length: count }, (_, at) => `n${at.toString()}`);
    const demands = [0, 1_000, 2_000].map((from) => ({
      resource: { uid: demand.uid },
      connectedWorkers: all.slice(from, from + 1_000),
    }));
    rig.send(stream, { case: "report", value: { demands } });
    return rig.refusals.get(stream);
  };
  expect(namesNodes(controlLimits.maxPeers)).toBeUndefined();
  expect(namesNodes(controlLimits.maxPeers + 1)).toMatchObject({
    code: RefusalCode.MESSAGE_INVALID,
  });
});
