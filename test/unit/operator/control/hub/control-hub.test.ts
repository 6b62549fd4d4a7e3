import { create, toBinary } from "@bufbuild/protobuf";
import { describe, expect, test, vi } from "vitest";
import { controlLimits } from "../../../../../operator/control/control-limits.ts";
import {
  PeerSchema,
  PeersDeltaSchema,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { ResourceSchema } from "../../../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { ConfigCache } from "../../../../../sidecar/control/protocol/config-cache.ts";
import { collectGarbage } from "../../../../support/collect-garbage.ts";
import { testCapability, testDemand, testPod, testTier } from "../control-rig.ts";
import { HubRig, kinds, only } from "../hub-rig.ts";

const digest = new Uint8Array(32).fill(1);

describe("configuration sent to a sidecar", () => {
  test("the order is welcome, descriptor sets, configuration delta, peers", () => {
    const rig = HubRig.leading();
    const pod = rig.assign(testPod(), { demands: [testDemand()] });
    const told = rig.takeAll(rig.attach(pod));
    expect(kinds(told)).toEqual(["welcome", "descriptorSet", "configDelta", "peersDelta"]);
    expect(only(told, "configDelta").base).toBeUndefined();
    expect(only(told, "configDelta").version?.number).toBe(1n);
  });

  test("a descriptor set is sent once, and not at all if Hello lists it", () => {
    const rig = HubRig.leading();
    const pod = testPod();
    const first = testDemand();
    rig.assign(pod, { demands: [first] });
    const stream = rig.attach(pod);
    rig.takeAll(stream);
    rig.assign(pod, { demands: [first, testDemand({ name: "other" })] });
    expect(kinds(rig.takeAll(stream))).toEqual(["configDelta"]);
    const again = rig.attach(pod, { descriptorSets: [first.descriptorSet?.hash ?? ""] });
    expect(kinds(rig.takeAll(again))).not.toContain("descriptorSet");
  });

  test("a delta contains only added, changed and removed resources", () => {
    const rig = HubRig.leading();
    const kept = testDemand();
    const changing = testDemand();
    const going = testDemand();
    const { pod, stream } = rig.attached({ demands: [kept, changing, going] });
    const changed = testDemand({ uid: changing.uid, generation: 2, spec: { maxProviders: 3 } });
    const added = testCapability();
    rig.assign(pod, { demands: [kept, changed], capabilities: [added] });
    const delta = only(rig.takeAll(stream), "configDelta");
    expect(delta.base?.number).toBe(1n);
    expect(delta.version?.number).toBe(2n);
    expect(delta.resources.map(({ kind, uid }) => [kind, uid])).toEqual([
      ["Demand", changing.uid],
      ["Capability", added.uid],
    ]);
    expect(delta.removed).toEqual([going.uid]);
    expect(delta.trustBundle).toBeUndefined();
    expect(delta.announcementKey).toHaveLength(0);
  });

  test("the fronts of a shared tier get the addresses of its relief pods", () => {
    const rig = HubRig.leading();
    const tier = testTier({ spec: { relief: {} } });
    const web = rig.attached({ tiers: [tier] });
    const other = rig.attached({ tiers: [testTier({ spec: { relief: {} } })] });
    const reliefPod = rig.attached({ tiers: [tier], servedTierUid: tier.uid });
    const peerAddress = { addresses: ["10.0.0.7"], port: 17_077 };
    rig.send(reliefPod.stream, { case: "report", value: { peerAddress } });
    rig.elapse(1_000);
    const [peer, ...more] = only(rig.takeAll(web.stream), "peersDelta").peers;
    expect(more).toEqual([]);
    expect(peer).toMatchObject({ nodeId: reliefPod.pod.uid, address: peerAddress, demands: [] });
    expect(rig.takeAll(other.stream)).toEqual([]);
  });

  test("a SessionTier is sent like other resources, without a descriptor set", () => {
    const rig = HubRig.leading();
    const tier = testTier({ spec: { table: { entryCount: 500 } } });
    const told = rig.takeAll(rig.attach(rig.assign(testPod(), { tiers: [tier] })));
    expect(kinds(told)).not.toContain("descriptorSet");
    const [resource, ...others] = only(told, "configDelta").resources;
    expect(others).toEqual([]);
    expect(resource).toMatchObject({ kind: "SessionTier", uid: tier.uid, descriptorSet: "" });
    expect(JSON.parse(resource?.spec ?? "")).toMatchObject({ table: { entryCount: 500 } });
  });

  test("an unchanged assignment sends nothing", () => {
    const rig = HubRig.leading();
    const demand = testDemand();
    const { pod, stream } = rig.attached({ demands: [demand] });
    rig.assign(pod, { demands: [demand] });
    expect(rig.takeAll(stream)).toEqual([]);
  });

  test("many changes before the sidecar reads are merged into one delta", () => {
    const rig = HubRig.leading();
    const { pod, stream } = rig.attached();
    for (let count = 1; count <= 20; count++) {
      rig.assign(pod, { demands: Array.from({ length: count }, () => testDemand()) });
    }
    const [delta, ...rest] = rig.takeAll(stream).filter((it) => it.case === "configDelta");
    expect(rest).toEqual([]);
    expect(delta?.case === "configDelta" ? delta.value.resources : []).toHaveLength(20);
  });

  test("a changed trust bundle is sent without the resources", () => {
    const rig = HubRig.leading();
    const { stream } = rig.attached({ demands: [testDemand()] });
    rig.bundlePem = "bundle 2";
    rig.handle({ type: "trustChanged" });
    const delta = only(rig.takeAll(stream), "configDelta");
    expect(delta.trustBundle?.pem).toBe("bundle 2");
    expect(delta.resources).toEqual([]);
  });

  test("each namespace has its own announcement key", () => {
    const rig = HubRig.leading();
    const keys = ["shop", "bank"].map((namespace) => {
      const pod = rig.assign(testPod("a", namespace));
      return only(rig.takeAll(rig.attach(pod)), "configDelta").announcementKey;
    });
    expect(keys[0]).not.toEqual(keys[1]);
  });

  test("a stream that resumes at the current version gets only the welcome", () => {
    const rig = HubRig.leading();
    const demands = [testDemand()];
    const pod = rig.assign(testPod(), { demands });
    const told = rig.takeAll(rig.attach(pod));
    const configVersion = only(told, "configDelta").version;
    const peersVersion = only(told, "peersDelta").version;
    const resumed = {
      ...(configVersion && { configVersion }),
      ...(peersVersion && { peersVersion }),
    };
    expect(kinds(rig.takeAll(rig.attach(pod, resumed)))).toEqual(["welcome"]);
    // At another operator, which never saw this sidecar, the same.
    const other = HubRig.leading();
    other.assign(pod, { demands });
    expect(kinds(other.takeAll(other.attach(pod, resumed)))).toEqual(["welcome"]);
  });

  test("a stream that resumes one version behind gets a delta, an unknown version a snapshot", () => {
    const rig = HubRig.leading();
    const first = testDemand();
    const second = testDemand();
    const pod = rig.assign(testPod(), { demands: [first] });
    const configVersion = only(rig.takeAll(rig.attach(pod)), "configDelta").version;
    rig.assign(pod, { demands: [first, second] });
    const behind = only(
      rig.takeAll(rig.attach(pod, configVersion && { configVersion })),
      "configDelta",
    );
    expect(behind.base).toEqual(configVersion);
    expect(behind.resources.map((it) => it.uid)).toEqual([second.uid]);
    const unknown = only(
      rig.takeAll(rig.attach(pod, { configVersion: { number: 41n, digest } })),
      "configDelta",
    );
    expect(unknown.base).toBeUndefined();
    expect(unknown.version?.number).toBe(42n);
    expect(unknown.resources).toHaveLength(2);
  });

  test("only the first 256 resources of a kind, by name, are sent", () => {
    const rig = HubRig.leading();
    const demands = Array.from({ length: 258 }, (_, index) =>
      testDemand({ name: `d-${index.toString().padStart(3, "0")}` }),
    );
    const pod = rig.assign(testPod(), { demands: demands.toReversed() });
    const told = only(rig.takeAll(rig.attach(pod)), "configDelta");
    const kept = demands.slice(0, 256).map((it) => it.uid);
    expect(told.resources.map((it) => it.uid).toSorted()).toEqual(kept.toSorted());
  });

  test("nothing is built for a pod until its sidecar attaches", () => {
    const rig = HubRig.leading();
    const demand = testDemand();
    const part = vi.fn(() => demand.part);
    const watched = Object.defineProperty({ ...demand }, "part", { get: part });
    const pod = rig.assign(testPod(), { demands: [watched] });
    expect(part).not.toHaveBeenCalled();
    expect(only(rig.takeAll(rig.attach(pod)), "configDelta").resources).toHaveLength(1);
  });
});

describe("peers", () => {
  const address = { addresses: ["10.0.0.1"], port: 17_077 };

  test("are the pods that have a queue of the same route, batched for 200 ms", () => {
    const rig = HubRig.leading();
    const { stream } = rig.attached({ capabilities: [testCapability()] });
    const hosts = [testPod("a"), testPod("b")].map((pod) => {
      rig.assign(pod, { demands: [testDemand()] });
      rig.attach(pod, { peerAddress: address });
      return pod;
    });
    expect(rig.takeAll(stream)).toEqual([]);
    rig.elapse(200);
    const delta = only(rig.takeAll(stream), "peersDelta");
    expect(delta.peers.map((it) => it.nodeId)).toEqual(hosts.map((it) => it.uid).toSorted());
    expect(delta.peers[0]?.demands[0]).toMatchObject({ name: "thumbnails", maxProviders: 1_000 });
  });

  test("never cross namespaces or routes", () => {
    const rig = HubRig.leading();
    const { stream } = rig.attached({ capabilities: [testCapability()] });
    const elsewhere = testPod("a", "bank");
    rig.assign(elsewhere, { demands: [testDemand({ namespace: "bank" })] });
    rig.attach(elsewhere, { peerAddress: address });
    const contract = { request: "a.B", response: "a.C", schema: { descriptorSet: "aGk=" } };
    const other = rig.assign(testPod("b"), { demands: [testDemand({ spec: { contract } })] });
    rig.attach(other, { peerAddress: address });
    rig.elapse(1_000);
    expect(rig.takeAll(stream)).toEqual([]);
  });

  test("remain when a stream is lost, and are removed when the pod is deleted", () => {
    const rig = HubRig.leading();
    const host = rig.assign(testPod("a"), { demands: [testDemand()] });
    const hosting = rig.attach(host, { peerAddress: address });
    const { stream } = rig.attached({ capabilities: [testCapability()] });
    rig.elapse(200);
    rig.takeAll(stream);
    rig.handle({ type: "detached", stream: hosting });
    rig.elapse(1_000);
    expect(rig.takeAll(stream)).toEqual([]);
    rig.handle({ type: "released", podUid: host.uid });
    rig.elapse(200);
    expect(only(rig.takeAll(stream), "peersDelta").removed).toEqual([host.uid]);
  });

  test("use the port that the sidecar reports, but the pod's IPs once it has any", () => {
    const rig = HubRig.leading();
    const host = rig.assign(testPod("a"), { demands: [testDemand()], ips: ["10.9.9.9"] });
    rig.attach(host, { peerAddress: { addresses: ["10.0.0.66"], port: 1_234 } });
    rig.elapse(200);
    const worker = rig.assign(testPod("b"), { capabilities: [testCapability()] });
    const told = rig.takeAll(rig.attach(worker));
    expect(only(told, "peersDelta").peers[0]?.address).toMatchObject({
      addresses: ["10.9.9.9"],
      port: 1_234,
    });
  });

  test("are not removed by a new leader until sidecars have had time to attach", () => {
    const rig = HubRig.leading();
    const worker = rig.assign(testPod("p"), { capabilities: [testCapability()] });
    const stream = rig.attach(worker, { peersVersion: { number: 9n, digest } });
    expect(kinds(rig.takeAll(stream))).toEqual(["welcome", "descriptorSet", "configDelta"]);
    rig.elapse(9_999);
    rig.send(stream, { case: "report", value: {} });
    expect(rig.takeAll(stream)).toEqual([]);
    rig.elapse(1);
    const delta = only(rig.takeAll(stream), "peersDelta");
    expect(delta.base).toBeUndefined();
    expect(delta.version?.number).toBe(10n);
  });

  test("are added at once by a new leader, and stale ones are removed when it has settled", () => {
    const rig = HubRig.leading();
    const peers = [create(PeerSchema, { nodeId: "cached" })];
    const version = { number: 9n, digest };
    const cache = new ConfigCache({ peers: create(PeersDeltaSchema, { version, peers }) });
    const worker = rig.assign(testPod("p"), { capabilities: [testCapability()] });
    const stream = rig.attach(worker, { peersVersion: version });
    const peersAfter = (ms: number): string[] => {
      rig.elapse(ms);
      expect(cache.applyPeers(only(rig.takeAll(stream), "peersDelta"))).toBe("applied");
      return cache.peers().map((it) => it.nodeId);
    };
    const added: string[] = [];
    for (const name of ["a", "b"]) {
      const host = rig.assign(testPod(name), { demands: [testDemand()] });
      rig.attach(host, { peerAddress: address });
      added.push(host.uid);
      expect(peersAfter(200)).toEqual(["cached", ...added]);
    }
    expect(peersAfter(10_000).toSorted()).toEqual(added.toSorted());
  });

  test.each(["attaches", "terminates", "is removed"])(
    "stay under a new leader, however late a pod's sidecar is, until the pod %s",
    (end) => {
      const rig = HubRig.leading();
      const demands = [testDemand()];
      const late = rig.assign(testPod("late"), { demands, ips: ["10.0.0.9"] });
      const peers = [late.uid, "gone"].map((nodeId) => create(PeerSchema, { nodeId }));
      const version = { number: 9n, digest };
      const cache = new ConfigCache({ peers: create(PeersDeltaSchema, { version, peers }) });
      const worker = rig.assign(testPod("p"), { capabilities: [testCapability()] });
      const stream = rig.attach(worker, { peersVersion: version });
      const peersAfter = (ms: number): string[] => {
        rig.elapse(ms);
        rig.send(stream, { case: "report", value: {} });
        for (const it of rig.takeAll(stream))
          if (it.case === "peersDelta") cache.applyPeers(it.value);
        return cache.peers().map((it) => it.nodeId);
      };
      const brief = rig.assign(testPod("brief"), { demands });
      rig.attach(brief, { peerAddress: address });
      expect(peersAfter(200)).toContain(brief.uid);
      rig.handle({ type: "released", podUid: brief.uid });
      for (let round = 0; round < 6; round++)
        expect(peersAfter(10_000)).toEqual([late.uid, "gone"]);
      if (end === "attaches") rig.attach(late, { peerAddress: address });
      if (end === "terminates") rig.assign(late, { demands, ips: ["10.0.0.9"], hasEnded: true });
      if (end === "is removed") rig.handle({ type: "released", podUid: late.uid });
      expect(peersAfter(200)).toEqual(end === "attaches" ? [late.uid] : []);
    },
  );
});

/** One resource of each kind. */
function longestResources() {
  const name = "n".repeat(63);
  const descriptorSet = { hash: "f".repeat(64), content: new Uint8Array() };
  const messages = { request: "a".repeat(255), response: "b".repeat(255) };
  const contract = { ...messages, schema: { descriptorSet: "aGk=" } };
  const most = { maxJobs: 999_999, maxBytes: "17179869183", maxAge: "719h59m59s999ms" };
  const demand = {
    contract,
    desiredProviders: 1_000,
    maxProviders: 1_000,
    paused: false,
    lease: {
      duration: "59m59s999ms",
      maxRuntime: "23h59m59s999ms",
      progressTimeout: "23h59m59s999ms",
    },
    retry: {
      maxAttempts: 100,
      backoff: { initial: "59m59s999ms", max: "23h59m59s999ms", factor: 1.234_567_890_123_456_7 },
    },
    queue: { maxJobs: most.maxJobs, maxBytes: most.maxBytes, overflow: "Refuse" },
    deadLetter: { maxJobs: most.maxJobs, maxAge: most.maxAge },
    retention: most,
  };
  const deliver = { port: 65_535, path: "/work", readyPath: "/ready" };
  const capability = { contract, concurrency: 1_000, maxDemands: 1_000, deliver };
  const tier = {
    table: { entryCount: 67_108_864, entrySizeBytes: 1_048_576, hashSeed: "0123456789abcdef" },
    ttl: { idle: "8759h59m59s999ms", absolute: "8759h59m59s999ms" },
  };
  return [
    testDemand({ name, descriptorSet, spec: demand }),
    testCapability({ name, descriptorSet, spec: capability }),
    testTier({ name, spec: tier }),
  ];
}

test("the largest configuration that the limits allow fits into one message", () => {
  const { maxPeers, maxPeerBytes, maxMessageBytes, maxResourcesPerKind } = controlLimits;
  // Each peer has a header of 4 bytes, and may replace one whose id takes 65.
  expect(maxPeerBytes + maxPeers * (4 + 65)).toBeLessThan(maxMessageBytes);
  // Names and amounts as long as they can be, paths of deliveries short; the bundle has 64 KiB.
  const bytes = longestResources().map(({ part }) =>
    part.value.type === "resource" ? toBinary(ResourceSchema, part.value.resource).byteLength : 0,
  );
  const bytesOfEachKind = bytes.reduce((sum, each) => sum + each, 0);
  expect(maxResourcesPerKind * bytesOfEachKind + 65_536).toBeLessThan(maxMessageBytes);
});

test("pods whose sidecars never connect take no memory for their routes", () => {
  const rig = HubRig.leading();
  const demand = testDemand();
  const all = Array.from({ length: 1_256 }, (_, at) => ({ ...demand, route: BigInt(at) << 52n }));
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  for (let at = 0; at < 1_000; at++) rig.assign(testPod(), { demands: all.slice(at, at + 256) });
  collectGarbage();
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(8_000_000);
  expect(kinds(rig.takeAll(rig.attach(rig.assign(testPod(), {}))))).toContain("peersDelta");
});
