/** Runs the operator's end of the control stream in a child process that the benchmark controls. */
import { createHash } from "node:crypto";
import {
  CertificateAuthority,
  ControlPlane,
  type DesiredDemand,
} from "../../../operator/control/index.ts";
import {
  createMetrics,
  realClock,
  realTimers,
  realWallClock,
  silentLogger,
} from "../../../runtime/index.ts";
import {
  MemorySecret,
  testCapability,
  testDemand,
  type TestPod,
  FakeTokenReviews,
} from "../../unit/operator/control/control-rig.ts";
import type { OperatorCommand, OperatorReply } from "./operator-messages.ts";

/** Each pod is selected by so many Demands and one Capability, as in a cluster of some size. */
const demandsPerPod = 4;
/** Replicas of one workload. They have the same Demands, so they are each other's peers. */
const podsPerWorkload = 20;

let generation = 0;
let pods: readonly TestPod[] = [];

/** A contract of this workload only, so that its pods are not told of other workloads. */
function contractOf(workload: number) {
  return {
    request: `bench.v1.Job${workload.toString()}`,
    response: "bench.v1.Done",
    schema: { descriptorSet: "aGVsbG8=" },
  };
}

function demandsOf(workload: number): DesiredDemand[] {
  return Array.from({ length: demandsPerPod }, (_, index) => {
    const name = `demand-${workload.toString()}-${index.toString()}`;
    return testDemand({
      uid: createHash("sha1").update(name).digest("hex").slice(0, 36),
      name,
      // Each change makes another generation of the first one.
      generation: index === 0 ? generation + 1 : 1,
      spec: {
        contract: contractOf(workload),
        maxProviders: 10 + (index === 0 ? generation % 100 : 0),
      },
    });
  });
}

const authority = await CertificateAuthority.open(
  { secrets: new MemorySecret(), wallClock: realWallClock },
  { clusterId: "bench" },
);
const plane = await ControlPlane.start(
  {
    ca: authority,
    reviews: new FakeTokenReviews(),
    clock: realClock,
    wallClock: realWallClock,
    timers: realTimers,
    log: silentLogger,
    metrics: createMetrics(),
    onSidecarChange: () => undefined,
    onBundleChange: () => undefined,
  },
  {
    listen: { host: "127.0.0.1", port: 0 },
    // All of them have one address here.
    reviewsPerAddress: { perSecond: 50, burst: 50 },
  },
);
plane.lead();

function assignAll(): void {
  for (let workload = 0; workload * podsPerWorkload < pods.length; workload++) {
    const demands = demandsOf(workload);
    const capabilities = [testCapability({ spec: { contract: contractOf(workload) } })];
    for (const pod of pods.slice(workload * podsPerWorkload, (workload + 1) * podsPerWorkload)) {
      const assigned = { ...pod, ips: ["10.0.0.1"], roles: [] };
      plane.assign({ pod: assigned, demands, capabilities, tiers: [] });
    }
  }
}

function memory(): OperatorReply {
  globalThis.gc?.();
  const { rss, heapUsed, external } = process.memoryUsage();
  return { type: "memory", residentBytes: rss, heapBytes: heapUsed + external };
}

function carryOut(command: OperatorCommand): OperatorReply {
  switch (command.type) {
    case "pods":
      ({ pods } = command);
      assignAll();
      return { type: "done" };
    case "change":
      generation += 1;
      assignAll();
      return { type: "done" };
    case "rotate":
      void plane.rotate();
      return { type: "done" };
    default:
      return memory();
  }
}

process.on("message", (command: OperatorCommand) => {
  process.send?.(carryOut(command));
});
process.on("disconnect", () => {
  process.exit();
});
process.send?.({ type: "started", port: plane.port, caPem: authority.bundlePem });
