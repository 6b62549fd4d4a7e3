import { expect, test } from "vitest";
import { RefusalCode } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { testCapability, testDemand, testPod } from "../control-rig.ts";
import { HubRig, kinds, only } from "../hub-rig.ts";

const replicated = () => testDemand();

function termOf(nodeId: string, number = 1) {
  const primary = { nodeId, incarnation: 1 };
  return { number, queueId: 100, primary, primarySince: number, backup: undefined };
}

test("a queue status counts only for a Demand of the pod, even if it is early", () => {
  const rig = HubRig.leading();
  const pod = testPod();
  const mine = replicated();
  const foreign = replicated();
  const term = termOf(pod.uid);
  const queues = [mine, foreign].map(({ uid }) => ({ demandUid: uid, term }));
  rig.send(rig.attach(pod), { case: "queueStatuses", value: { queues } });
  rig.assign(pod, { demands: [mine] });
  expect([...(rig.hub.sidecar(pod.uid)?.queues?.keys() ?? [])]).toEqual([mine.uid]);
  rig.attach(pod, { incarnation: 2n });
  expect(rig.hub.sidecar(pod.uid)?.queues, "after a restart").toBeUndefined();
});

test.each([
  ["too many queues", Array.from({ length: 257 }, () => ({}))],
  ["a number that is not an integer", [{ term: termOf("a", Number.NaN) }]],
  ["a number that cannot be incremented", [{ term: termOf("a", Number.MAX_SAFE_INTEGER) }]],
  ["a long node id", [{ request: { primary: { nodeId: "a".repeat(64) } } }]],
  ["a request without a primary", [{ request: {} }]],
])("a queue status with %s closes the stream", (_name, queues) => {
  const rig = HubRig.leading();
  const { stream } = rig.attached();
  rig.send(stream, { case: "queueStatuses", value: { queues } });
  expect(rig.refusals.get(stream)).toMatchObject({ code: RefusalCode.MESSAGE_INVALID });
});

test("only the Demand's pods get its latest term, once on each stream", () => {
  const rig = HubRig.leading();
  const demand = replicated();
  const own = rig.attached({ demands: [demand] });
  const other = rig.attached({}, testPod("other"));
  const podUids = [own.pod.uid, other.pod.uid];
  for (const number of [1, 2]) {
    const notice = { term: termOf(own.pod.uid, number), pods: [] };
    const effects = rig.handle({ type: "term", demandUid: demand.uid, notice, podUids });
    expect(effects).toContainEqual({ type: "wake", stream: own.stream });
  }
  expect(only(rig.takeAll(own.stream), "termNotice").term?.number).toBe(2);
  expect(kinds([...rig.takeAll(own.stream), ...rig.takeAll(other.stream)])).toEqual([]);
  expect(only(rig.takeAll(rig.attach(own.pod)), "termNotice").term?.number).toBe(2);
});

test("only the members of a term hear of other pods", () => {
  const rig = HubRig.leading();
  const demands = [replicated()];
  const member = rig.attached({ demands });
  const other = rig.attached({ demands }, testPod("other"));
  const podUids = [member.pod.uid, other.pod.uid];
  const listed = (state: "running" | "stopping", ...others: string[]) => {
    const rest = { incarnation: 1, isEligible: true, startedAtMs: 0, host: "", state };
    const pods = [member.pod.uid, ...others].map((nodeId) => ({ nodeId, ...rest }));
    const notice = { term: termOf(member.pod.uid), pods };
    rig.handle({ type: "term", demandUid: demands[0]?.uid ?? "", notice, podUids });
    return [member, other].map(({ stream }) =>
      rig.takeAll(stream).flatMap((it) => (it.case === "termNotice" ? it.value.pods.length : [])),
    );
  };
  expect(listed("running", "b")).toEqual([[2], [1]]);
  expect(listed("running", "b", "c")).toEqual([[3], []]);
  expect(listed("stopping", "b", "c")).toEqual([[3], [1]]);
});

test("a worker's peers mark the primary, in the incarnation that the term names", () => {
  const rig = HubRig.leading();
  const demand = replicated();
  const peerAddress = { addresses: ["10.0.0.8"], port: 17_077 };
  const first = testPod("web-0");
  const second = testPod("web-1");
  for (const pod of [first, second]) {
    rig.attach(rig.assign(pod, { demands: [demand] }), { incarnation: 1n, peerAddress });
  }
  const worker = rig.attached({ capabilities: [testCapability()] }, testPod("worker"));
  const changes = () => {
    rig.elapse(200);
    const { peers } = only(rig.takeAll(worker.stream), "peersDelta");
    expect(peers.every(({ demands }) => demands[0]?.isReplicated)).toBe(true);
    return Object.fromEntries(peers.map((it) => [it.nodeId, it.demands[0]?.primarySince]));
  };
  const name = (nodeId: string, number: number) => {
    const notice = { term: termOf(nodeId, number), pods: [] };
    rig.handle({ type: "term", demandUid: demand.uid, notice, podUids: [] });
  };
  name(first.uid, 1);
  expect(changes()).toEqual({ [first.uid]: 1 });
  name(second.uid, 3);
  expect(changes()).toEqual({ [first.uid]: 0, [second.uid]: 3 });
  rig.attach(second, { incarnation: 2n, peerAddress });
  expect(changes()).toEqual({ [second.uid]: 0 });
});
