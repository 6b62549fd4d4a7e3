import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { TerminatedPods } from "../../../../operator/controller/terminated-pods.ts";
import type { CachedPod } from "../../../../operator/controller/cluster-objects.ts";
import type { SidecarState } from "../../../../operator/controller/ports.ts";
import { ReportSchema } from "../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { FakeClock } from "../../../support/fake-clock.ts";

/** What a sidecar of web-0 is told about web-1 after some time. Without a status it is deleted. */
function toldAfter(
  waitMs: number,
  status: CachedPod["status"] | undefined,
  { namespace = "shop", isFull = false } = {},
): string[] {
  const clock = new FakeClock();
  const removedAtMs = clock.nowMs();
  const report = create(ReportSchema, { missingNodes: ["web-1"] });
  const times = { attached: true, sinceMs: 0, reportedAtMs: 0 };
  const state: SidecarState = { ...times, acknowledged: undefined, quiesced: new Map(), report };
  const missing = { metadata: { namespace, name: "web-1" } };
  const pods = new Map<string, CachedPod>([
    ["web-0", { metadata: { namespace: "shop", name: "web-0" } }],
  ]);
  if (status !== undefined) pods.set("web-1", { ...missing, status });
  const told: string[] = [];
  const terminated = new TerminatedPods({
    quota: { isFull: () => isFull },
    cluster: {
      podOf: (uid) => pods.get(uid),
      removedPod: (uid) =>
        pods.has(uid) ? undefined : { cached: missing, state: undefined, removedAtMs },
      nowMs: () => clock.nowMs(),
    },
    sidecars: { stateOf: () => state, notifyTerminated: (_to, nodeIds) => told.push(...nodeIds) },
    leaderSinceMs: () => 0,
  });
  clock.advance(waitMs);
  terminated.respond("web-0");
  return told;
}

test("a deleted pod counts as terminated after 30 s, because it may still be running", () => {
  expect(toldAfter(29_999, undefined)).toEqual([]);
  expect(toldAfter(30_000, undefined)).toEqual(["web-1"]);
});

test("a failed pod counts as terminated at once", () => {
  expect(toldAfter(0, { phase: "Failed" })).toEqual(["web-1"]);
});

test("a pod on an unreachable node does not count as terminated, because it may return", () => {
  expect(toldAfter(3_600_000, { phase: "Running" })).toEqual([]);
});

test("an unknown pod of a full namespace does not count as terminated: it may be uncached", () => {
  expect(toldAfter(3_600_000, undefined, { isFull: true })).toEqual([]);
});

test.each([undefined, { phase: "Failed" }])(
  "pods of another namespace are not reported",
  (status) => {
    expect(toldAfter(60_000, status, { namespace: "bank" })).toEqual([]);
  },
);
