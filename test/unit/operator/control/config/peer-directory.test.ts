import { create, toBinary } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { PeerDirectory } from "../../../../../operator/control/config/peer-directory.ts";
import { controlLimits } from "../../../../../operator/control/control-limits.ts";
import {
  PeerAddressSchema,
  PeersDeltaSchema,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { testDemand } from "../control-rig.ts";

const contract = { response: "x.X", schema: { descriptorSet: "aGk=" } };
const demands = ["a.A", "b.B", "c.C"].map((request) =>
  testDemand({ spec: { contract: { ...contract, request } } }),
);
const routes = demands.map((it) => it.route);
const address = create(PeerAddressSchema, { addresses: ["10.0.0.1"], port: 1 });

function host(nodeId: string, held: readonly number[], incarnation = 1n) {
  return {
    nodeId,
    address,
    incarnation,
    kubeNode: "machine-1",
    serves: held.flatMap((index) => demands.slice(index, index + 1)),
  };
}

const podOf = (uid: string) => ({ uid, namespace: "shop" });

const peersOf = (directory: PeerDirectory, pod: string) => [
  ...(directory.peersOf(pod)?.latest.parts.keys() ?? []),
];

test("pods with the same routes share one peer set, which changes only on refresh", () => {
  const directory = new PeerDirectory();
  for (const pod of ["p", "q"]) directory.setRoutes(podOf(pod), new Set(routes.slice(0, 1)));
  expect(peersOf(directory, "p")).toEqual([]);
  directory.setServer("h", host("h", [0]));
  expect(directory.isStale).toBe(true);
  expect(peersOf(directory, "p")).toEqual([]);
  expect(directory.refresh()).toEqual(["p", "q"]);
  expect(directory.peersOf("p")).toBe(directory.peersOf("q"));
  expect(directory.isStale).toBe(false);
});

test("peer sets share their entries, and none is built for a pod that never requests one", () => {
  const directory = new PeerDirectory();
  const [shared = 0n, ...others] = routes;
  const pods = ["p", "q", "idle"];
  for (const [at, pod] of pods.entries()) {
    directory.setRoutes(podOf(pod), new Set([shared, ...others.slice(at)]));
  }
  const partOf = (pod: string) => directory.peersOf(pod)?.latest.parts.get("h");
  for (const pod of ["p", "q"]) expect(partOf(pod)).toBeUndefined();
  directory.setServer("h", host("h", [0]));
  // The third one has no sidecar that asks.
  expect(directory.refresh()).toEqual(["p", "q"]);
  expect(partOf("p")).toBeDefined();
  expect(partOf("p")).toBe(partOf("q"));
});

test("an unchanged host does not make the directory stale", () => {
  const directory = new PeerDirectory();
  directory.setServer("h", host("h", [0]));
  directory.refresh();
  directory.setServer("h", host("h", [0]));
  expect(directory.isStale).toBe(false);
  directory.setServer("h", host("h", [0], 2n));
  expect(directory.isStale).toBe(true);
  directory.refresh();
  directory.setServer("h", { ...host("h", [0], 2n), kubeNode: "machine-2" });
  expect(directory.isStale).toBe(true);
});

test("a peer entry includes the host's Kubernetes node", () => {
  const directory = new PeerDirectory();
  directory.setRoutes(podOf("p"), new Set(routes));
  directory.setServer("h", host("h", [0]));
  directory.refresh();
  const told = [...(directory.peersOf("p")?.latest.parts.values() ?? [])];
  expect(told.map(({ value }) => value.kubeNode)).toEqual(["machine-1"]);
});

test("3,000 hosts are limited to the same 2,048, in whatever order they were added", () => {
  const told = [0, 1].map((turn) => {
    const directory = new PeerDirectory();
    directory.setRoutes(podOf("p"), new Set(routes));
    const ids = Array.from({ length: 3_000 }, (_, index) => `h-${index.toString()}`);
    for (const id of turn === 0 ? ids : ids.toReversed()) directory.setServer(id, host(id, [0]));
    directory.refresh();
    return directory.peersOf("p")?.latest;
  });
  expect(told[0]?.parts.size).toBe(2_048);
  expect(told[0]?.digest).toBe(told[1]?.digest);
});

test.for([
  { nameLength: 20, isComplete: true },
  { nameLength: 63, isComplete: false },
])("the list of 300 pods with 50 Demands fits into a message: %o", ({ nameLength, isComplete }) => {
  const directory = new PeerDirectory();
  const serves = Array.from({ length: 50 }, (_, index) =>
    testDemand({ uid: `uid-${String(index)}`, name: String(index).padStart(nameLength, "d") }),
  );
  directory.setRoutes(podOf("p"), new Set(serves.map(({ route }) => route)));
  for (let index = 0; index < 300; index += 1) {
    const nodeId = String(index).padStart(36, "h");
    directory.setServer(nodeId, { ...host(nodeId, []), serves });
  }
  const peers = [...(directory.peersOf("p")?.latest.parts.values() ?? [])].map((it) => it.value);
  const { byteLength } = toBinary(PeersDeltaSchema, create(PeersDeltaSchema, { peers }));
  expect(byteLength).toBeLessThan(controlLimits.maxMessageBytes);
  expect(peers.length === 300).toBe(isComplete);
});

test("a namespace with many distinct peer sets is limited without affecting other namespaces", () => {
  const directory = new PeerDirectory();
  const queues = Array.from({ length: 64 }, (_, index) =>
    testDemand({
      uid: `uid-${String(index)}`,
      spec: { contract: { ...contract, request: `a.A${String(index)}` } },
    }),
  );
  const names = Array.from({ length: 300 }, (_, index) => `h-${String(index)}`);
  for (const name of names) directory.setServer(name, { ...host(name, []), serves: queues });
  const told = (pod: string) =>
    [...(directory.peersOf(pod)?.latest.parts.values() ?? [])].reduce(
      (sum, { value }) => sum + value.demands.length,
      0,
    );
  const other = { uid: "other", namespace: "other" };
  for (const [index, name] of names.entries()) {
    const but = queues.filter((_, at) => at !== index % 64 && at !== Math.floor(index / 64));
    directory.setRoutes(podOf(name), new Set(but.map(({ route }) => route)));
  }
  const counts = names.map(told);
  expect(counts[0]).toBeGreaterThan(4_000);
  expect(Math.min(...counts)).toBeGreaterThan(100);
  expect(counts.reduce((sum, each) => sum + each)).toBeLessThan(3 * 65_536);
  directory.setRoutes(other, new Set(queues.map(({ route }) => route)));
  expect(told("other")).toBeGreaterThan(4_000);
});

test("a refreshed directory matches a naive search after any sequence of changes", async () => {
  const pods = ["p", "q", "r"];
  const names = ["h", "i", "p"];
  const some = fc.subarray([0, 1, 2]);
  const step = fc.oneof(
    fc.tuple(fc.constantFrom(...names), fc.option(some)).map(([name, held]) => ({ name, held })),
    fc.tuple(fc.constantFrom(...pods), some).map(([pod, wanted]) => ({ pod, wanted })),
    fc.constantFrom(...names, ...pods).map((gone) => ({ gone })),
    fc.constant("refresh" as const),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: "max" }), (steps) => {
      const directory = new PeerDirectory();
      const hosts = new Map<string, readonly number[]>();
      const readers = new Map<string, readonly number[]>();
      for (const it of steps) {
        if (it === "refresh") directory.refresh();
        else if ("gone" in it) {
          directory.delete(it.gone);
          hosts.delete(it.gone);
          readers.delete(it.gone);
        } else if ("name" in it) {
          directory.setServer(it.name, it.held === null ? undefined : host(it.name, it.held));
          hosts.set(it.name, it.held ?? []);
        } else {
          directory.setRoutes(
            podOf(it.pod),
            new Set(it.wanted.flatMap((at) => routes.slice(at, at + 1))),
          );
          readers.set(it.pod, it.wanted);
        }
      }
      directory.refresh();
      for (const pod of pods) {
        const wanted = readers.get(pod);
        const found = [...hosts].filter(([, held]) => held.some((at) => wanted?.includes(at)));
        expect(peersOf(directory, pod).sort()).toEqual(found.map(([name]) => name).sort());
      }
    }),
  );
});
