import { expect, test, vi } from "vitest";
import { Assignments } from "../../../../../operator/controller/assign/assignments.ts";
import type { CachedTier } from "../../../../../operator/controller/cache/cached-resource.ts";
import { participantsOf } from "../../../../../operator/controller/assign/participants.ts";
import { noDescriptors, type PodAssignment } from "../../../../../operator/control/index.ts";
import { cachedCapability, cachedDemand, cachedTier } from "../cached-resources.ts";

const noRelays = { running: [], active: [], ready: [] };

const pod = { metadata: { namespace: "shop", name: "web-0", uid: "uid-web-0" } };
const demand = cachedDemand();
const capability = cachedCapability();
const descriptorSet = { hash: "abc", content: new Uint8Array() };

function rig(tiers: CachedTier[] = []) {
  const told: PodAssignment[] = [];
  const podsSelectedBy = vi.fn(() => []);
  // The same list until one changes.
  const keepers: [] = [];
  const assignments = new Assignments({
    cluster: {
      selecting: () => ({ demands: [demand], capabilities: [capability], tiers }),
      reliefSlotsOf: () => keepers,
      relayPodsOf: () => noRelays,
      ringOf: () => undefined,
      podsSelectedBy,
      invalidIn: () => ({ demands: [], capabilities: [], tiers: [] }),
    },
    quota: { charge: () => {} },
    sidecars: { release: () => {}, assign: (it) => told.push(it) },
  });
  return { assignments, told, podsSelectedBy };
}

/** Kinds and names of what a pod was told. */
function names(told: readonly PodAssignment[]): string[][] {
  return told.map(({ demands, capabilities, tiers }) =>
    [...demands, ...capabilities, ...tiers].map(({ kind, name, part }) =>
      part.value.type === "retained" ? `${kind} ${name}, kept` : `${kind} ${name}`,
    ),
  );
}

test("a pod gets no assignment until all resources that select it are reconciled", () => {
  const { assignments, told } = rig();
  assignments.assign(pod);
  assignments.demands.update(demand, descriptorSet);
  assignments.assign(pod);
  expect(told).toEqual([]);
  assignments.capabilities.update(capability, descriptorSet);
  assignments.assign(pod);
  expect(names(told)).toEqual([["Demand thumbnails", "Capability thumbnailer"]]);
});

test("an assignment also waits for a SessionTier, which has no contract", () => {
  const tier = cachedTier();
  const { assignments, told } = rig([tier]);
  assignments.demands.update(demand, descriptorSet);
  assignments.capabilities.update(capability, descriptorSet);
  assignments.assign(pod);
  expect(told).toEqual([]);
  assignments.tiers.update(tier, noDescriptors);
  assignments.assign(pod);
  const all = ["Demand thumbnails", "Capability thumbnailer", "SessionTier carts"];
  expect(names(told)).toEqual([all]);
});

test("assigning a front of a shared tier neither scans all pods nor copies the tier", () => {
  const tier = cachedTier((it) => (it.spec.relief = {}));
  const { assignments, told, podsSelectedBy } = rig([tier]);
  assignments.demands.update(demand, descriptorSet);
  assignments.capabilities.update(capability, descriptorSet);
  assignments.tiers.update(tier, noDescriptors);
  assignments.assign(pod);
  assignments.assign({ metadata: { ...pod.metadata, name: "web-1", uid: "uid-web-1" } });
  expect(told[0]?.tiers[0]?.part.value).toHaveProperty("resource.participants");
  expect(told[1]?.tiers[0]).toBe(told[0]?.tiers[0]);
  expect(podsSelectedBy).not.toHaveBeenCalled();
});

test("assigning a pod that thousands of tiers select takes linear time", () => {
  let looks = 0;
  const count = 2_000;
  const tiers = Array.from({ length: count }, (_, index) => {
    const { metadata, ...tier } = cachedTier((it) => {
      // Those that it is told are the last ones.
      it.metadata.name = `tier-${String(count - index).padStart(4, "0")}`;
      it.metadata.uid = `uid-${String(index)}`;
    });
    const counted = { ...tier, metadata };
    return Object.defineProperty(counted, "metadata", { get: () => ((looks += 1), metadata) });
  });
  const { assignments, told } = rig(tiers);
  assignments.demands.update(demand, descriptorSet);
  assignments.capabilities.update(capability, descriptorSet);
  for (const tier of tiers) assignments.tiers.update(tier, noDescriptors);
  looks = 0;
  assignments.assign(pod);
  expect(told[0]?.tiers).toHaveLength(256);
  expect(looks).toBeLessThan(10 * count);
});

test("a tier's participants are computed once for all its fronts", () => {
  const tier = cachedTier((it) => (it.spec.relief = {}));
  const keepers = (uid: string) => [{ pod: "carts-relief-0", uid }];
  const toldWith = (all: ReturnType<typeof keepers>) =>
    participantsOf(
      tier,
      {
        reliefSlotsOf: () => all,
        relayPodsOf: () => noRelays,
        podsSelectedBy: () => [],
        ringOf: () => undefined,
      },
      pod,
    );
  const before = keepers("a");
  const first = toldWith(before);
  expect(toldWith(before)).toBe(first);
  expect(toldWith(keepers("b"))?.owners[0]?.nodeId).toBe("b");
});

test("a Demand whose contract is lost is served as before", () => {
  const { assignments, told } = rig();
  assignments.capabilities.update(capability, undefined);
  assignments.demands.update(demand, descriptorSet);
  assignments.demands.update(demand, undefined);
  assignments.assign(pod);
  expect(names(told)).toEqual([["Demand thumbnails", "Capability thumbnailer, kept"]]);
});

test("an update counts as a change only if the generation or the descriptor set differs", () => {
  const { assignments } = rig();
  expect(assignments.demands.update(demand, descriptorSet)).toBe(true);
  expect(assignments.demands.update(demand, descriptorSet)).toBe(false);
  expect(assignments.demands.update(demand, undefined)).toBe(false);
  expect(assignments.demands.update(demand, { ...descriptorSet, hash: "other" })).toBe(true);
  const edited = { ...demand, metadata: { ...demand.metadata, generation: 2 } };
  expect(assignments.demands.update(edited, { ...descriptorSet, hash: "other" })).toBe(true);
});

test("a later pod gets the last resolved spec, even if the object has a newer one", () => {
  const { assignments, told } = rig();
  assignments.capabilities.update(capability, descriptorSet);
  assignments.demands.update(demand, descriptorSet);
  const edited = cachedDemand((it) => {
    it.metadata.generation = 2;
    it.spec.maxProviders = 7;
  }, demand);
  assignments.demands.update(edited, undefined);
  assignments.assign(pod);
  assignments.demands.update(edited, { ...descriptorSet, hash: "other" });
  assignments.assign(pod);
  expect(told.map(({ demands }) => demands[0]?.maxProviders)).toEqual([1_000, 7]);
});

test("all pods share one object for each assigned resource", () => {
  const { assignments, told } = rig();
  assignments.demands.update(demand, descriptorSet);
  assignments.capabilities.update(capability, descriptorSet);
  assignments.assign(pod);
  assignments.assign({ metadata: { ...pod.metadata, name: "web-1", uid: "uid-web-1" } });
  expect(told[0]?.demands[0]).toBe(told[1]?.demands[0]);
});
