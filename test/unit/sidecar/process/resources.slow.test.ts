import { createHash } from "node:crypto";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  DescriptorProtoSchema,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";
import { describe, expect, it } from "vitest";
import { Applied } from "../../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { DescriptorSet } from "../../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { Resources } from "../../../../sidecar/process/resources.ts";
import { echoDescriptorSet } from "../../../support/node-cluster.ts";
import { controlResource, type ControlResourceOptions } from "../control/control-resource.ts";

const content = echoDescriptorSet();
const hashOf = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");
const hash = hashOf(content);
const echoSet = { $typeName: "spillway.control.v1.DescriptorSet" as const, hash, content };

/** Takes resources over, which name the descriptors of `echo` unless they say others. */
function take(
  resources: Resources,
  told: readonly ControlResourceOptions[],
  descriptorSets: readonly DescriptorSet[] = [echoSet],
) {
  const taken = resources.update({
    resources: told.map((it) => controlResource({ descriptorSet: hash, ...it })),
    descriptorSets,
  });
  const { demands, capabilities, tiers } = taken.resources;
  return {
    names: [...demands, ...capabilities, ...tiers].map(({ name }) => name),
    bounds: demands.map(({ settings }) => settings.maxProviders),
    sets: taken.resources.descriptorSets.length,
    applied: taken.acknowledged.map(({ applied }) => applied),
    messages: taken.acknowledged.map(({ message }) => message),
    inForce: taken.appliedResources.map(({ resource }) => Number(resource.generation)),
    refusals: taken.refusals,
  };
}

const bounded = (maxProviders: number) => ({ spec: { maxProviders } });

describe("resources of a sidecar", () => {
  it("are applied independently, so an invalid one does not affect the others", () => {
    const taken = take(new Resources("/dev/shm/spillway"), [
      { uid: "a" },
      { uid: "b", ...bounded(5_000) },
    ]);
    expect(taken.names).toEqual(["a"]);
    expect(taken.applied).toEqual([Applied.ACTIVE, Applied.REFUSED]);
    expect(taken.messages[1]).toMatch(/maxProviders.*5000/);
    expect(taken.refusals).toEqual([`Demand b: ${taken.messages[1] ?? ""}`]);
  });

  it("stay at their previous generation when a new one is refused", () => {
    const resources = new Resources("/dev/shm/spillway");
    take(resources, [{ uid: "a", ...bounded(3) }]);
    const taken = take(resources, [{ uid: "a", generation: 2, ...bounded(5_000) }]);
    expect([taken.bounds, taken.applied, taken.inForce]).toEqual([[3], [Applied.REFUSED], [1]]);
    const mended = take(resources, [{ uid: "a", generation: 3, ...bounded(4) }]);
    expect([mended.bounds, mended.inForce]).toEqual([[4], [3]]);
  });

  it("retain their last valid descriptors when the new ones are missing", () => {
    const resources = new Resources("/dev/shm/spillway");
    take(resources, [{ uid: "a" }]);
    const missing = { uid: "a", generation: 2, descriptorSet: "0".repeat(64) };
    const taken = take(resources, [missing], []);
    expect(taken.applied).toEqual([Applied.CONTRACT_UNRESOLVED]);
    expect([taken.names, taken.sets]).toEqual([["a"], 1]);
  });

  it("whose messages are not in the descriptors are unresolved", () => {
    const taken = take(new Resources("/dev/shm/spillway"), [
      { uid: "a", request: "echo.v1.Nothing" },
    ]);
    expect(taken.applied).toEqual([Applied.CONTRACT_UNRESOLVED]);
    expect(taken.messages[0]).toMatch(/echo\.v1\.Nothing/);
  });

  it("are refused once their contracts together exceed the limit on declared names", () => {
    const sets = Array.from({ length: 9 }, (_, index) => {
      const set = fromBinary(FileDescriptorSetSchema, content);
      const messageType = Array.from({ length: 16_000 }, (_unused, number) =>
        create(DescriptorProtoSchema, { name: `M${String(index)}x${String(number)}` }),
      );
      set.file.push(create(FileDescriptorProtoSchema, { name: "more.proto", messageType }));
      const bytes = toBinary(FileDescriptorSetSchema, set);
      return { ...echoSet, content: bytes, hash: hashOf(bytes) };
    });
    const told = sets.map((set, index) => ({ uid: String(index), descriptorSet: set.hash }));
    const taken = take(new Resources("/dev/shm/spillway"), told, sets);
    expect(taken.names).toHaveLength(8);
    expect(taken.messages[8]).toMatch(/declare 144\d\d\d names, but at most 131072/);
  });

  it("are removed when an update no longer lists them", () => {
    const resources = new Resources("/dev/shm/spillway");
    take(resources, [{ uid: "a" }, { uid: "b" }]);
    expect(take(resources, [{ uid: "b" }]).names).toEqual(["b"]);
  });

  it("are refused if an earlier one has the same kind and name", () => {
    const twice = take(new Resources("/dev/shm/spillway"), [
      { uid: "a", name: "x" },
      { uid: "b", name: "x" },
    ]);
    expect(twice.applied).toEqual([Applied.ACTIVE, Applied.REFUSED]);
    const both = take(new Resources("/dev/shm/spillway"), [
      { uid: "a", name: "x" },
      { uid: "c", name: "x", kind: "Capability" },
    ]);
    expect(both.applied).toEqual([Applied.ACTIVE, Applied.ACTIVE]);
  });

  it("are refused if they deliver jobs to a port of the sidecar, naming its purpose", () => {
    const resources = new Resources("", new Map([[17_080, "operations"]]));
    const deliveringTo = (uid: string, port: number) => {
      const spec = { deliver: { port, path: "/v1/drain" } };
      return { kind: "Capability", uid, spec };
    };
    const told = [deliveringTo("own", 17_080), deliveringTo("application", 8_080)];
    const { names, applied, messages } = take(resources, told);
    expect(names).toEqual(["application"]);
    expect(applied).toEqual([Applied.REFUSED, Applied.ACTIVE]);
    expect(messages[0]).toMatch(/^deliver\.port is 17080, .* for operations\./);
  });

  it("keep their previous version if their store changes", () => {
    const resources = new Resources("");
    take(resources, [{ uid: "a", spec: { store: "Postgres", maxProviders: 3 } }]);
    const changed = { uid: "a", spec: { store: "Memory", maxProviders: 4 } };
    expect(take(resources, [changed])).toMatchObject({ applied: [Applied.REFUSED], bounds: [3] });
  });

  it("are refused if their gateway URL points to a port of the sidecar", () => {
    const resources = new Resources("/dev/shm/spillway", new Map([[17_080, "operations"]]));
    const asking = (uid: string, host: string) => {
      const spec = { relief: { gateway: { url: `http://${host}:17080/v1/drain` } } };
      return { kind: "SessionTier", uid, spec };
    };
    const hosts = ["127.0.0.1", "127.1", "localhost", "10.0.0.256", "10.9.9.9", "sign-in.accounts"];
    const { applied, messages } = take(
      resources,
      hosts.map((host, index) => asking(`tier-${index}`, host)),
    );
    const { REFUSED, ACTIVE } = Applied;
    expect(applied).toEqual([REFUSED, REFUSED, REFUSED, REFUSED, ACTIVE, ACTIVE]);
    expect(messages[0]).toMatch(/relief\.gateway\.url is 17080, .* for operations\./);
  });

  it("are refused if their descriptors do not match the hash", () => {
    const forged = { ...echoSet, content: new Uint8Array([1, 2, 3]) };
    const taken = take(new Resources("/dev/shm/spillway"), [{ uid: "a" }], [forged]);
    expect(taken.applied).toEqual([Applied.REFUSED]);
    expect(taken.messages[0]).toMatch(/SHA-256/);
  });

  it("from a newer operator are applied without unknown fields, which are reported", () => {
    const later = { uid: "a", spec: { maxProviders: 3, colour: "red" } };
    const taken = take(new Resources("/dev/shm/spillway"), [later]);
    expect([taken.bounds, taken.applied]).toEqual([[3], [Applied.ACTIVE]]);
    expect(taken.messages[0]).toMatch(/too old to know colour/);
    expect(taken.refusals).toEqual([]);
  });

  it("of an unknown kind are refused without affecting the others", () => {
    const taken = take(new Resources("/dev/shm/spillway"), [
      { uid: "a", kind: "Later" },
      { uid: "b" },
    ]);
    expect([taken.names, taken.applied]).toEqual([["b"], [Applied.REFUSED, Applied.ACTIVE]]);
  });

  it("with an unchanged spec are acknowledged with their new generation", () => {
    const resources = new Resources("/dev/shm/spillway");
    take(resources, [{ uid: "a" }]);
    const again = take(resources, [{ uid: "a", generation: 2 }]);
    expect([again.applied, again.inForce]).toEqual([[Applied.ACTIVE], [2]]);
  });

  it("from a file are identified by kind and name, and the first duplicate always wins", () => {
    const resources = new Resources("/dev/shm/spillway");
    const echo = (maxProviders: number) => ({ name: "echo", ...bounded(maxProviders) });
    const other = { name: "echo", kind: "Capability" };
    const refused = [Applied.ACTIVE, Applied.REFUSED, Applied.ACTIVE];
    const first = take(resources, [echo(3), echo(3), other]);
    expect([first.names, first.bounds, first.applied]).toEqual([["echo", "echo"], [3], refused]);
    const changed = take(resources, [echo(4), echo(3), other]);
    expect([changed.bounds, changed.applied]).toEqual([[4], refused]);
    expect(changed.refusals).toEqual(["Demand echo: there is another Demand with the name echo"]);
    const bad = take(resources, [echo(5_000), other]);
    expect([bad.bounds, bad.applied]).toEqual([[4], [Applied.REFUSED, Applied.ACTIVE]]);
  });
});

/** The SessionTier `carts` alone. */
function takeTier(resources: Resources, { generation = 1, entryCount = 100 } = {}) {
  const spec = { table: { entryCount, entrySizeBytes: 1_024 } };
  const carts = controlResource({ kind: "SessionTier", uid: "t", name: "carts", generation, spec });
  const taken = resources.update({ resources: [carts], descriptorSets: [] });
  return {
    entryCounts: taken.resources.tiers.map(({ settings }) => settings.table.entryCount),
    told: taken.acknowledged.map(({ applied, message }) => [applied, message]),
    inForce: taken.appliedResources.map(({ kind, resource }) => [
      kind,
      Number(resource.generation),
    ]),
  };
}

describe("a SessionTier", () => {
  it("is applied like other resources, and needs no descriptors", () => {
    expect(takeTier(new Resources("/dev/shm/spillway"))).toEqual({
      entryCounts: [100],
      told: [[Applied.ACTIVE, ""]],
      inForce: [["SessionTier", 1]],
    });
  });

  it("stays unchanged when its next generation has an invalid table size", () => {
    const resources = new Resources("/dev/shm/spillway");
    takeTier(resources);
    const taken = takeTier(resources, { generation: 2, entryCount: 0 });
    expect([taken.entryCounts, taken.inForce]).toEqual([[100], [["SessionTier", 1]]]);
    expect(taken.told).toEqual([[Applied.REFUSED, expect.stringContaining("table.entryCount")]]);
  });

  it.each(["", "shm/spillway"])("is refused if the shared-memory folder is %j", (folder) => {
    const { told } = takeTier(new Resources(folder));
    expect(told).toEqual([[Applied.REFUSED, expect.stringContaining("shared memory")]]);
  });
});

describe("tiers with `redis` in a pod", () => {
  const inPod = () => new Resources("/dev/shm/spillway", new Map([[7_443, "other sidecars"]]));
  const tier = (uid: string, redis = {}) => ({ kind: "SessionTier", uid, spec: { redis } });

  it("are served one at a time, and the earlier one stays", () => {
    const resources = inPod();
    take(resources, [tier("old")]);
    const both = take(resources, [tier("new"), tier("old")]);
    expect(both.names).toEqual(["old"]);
    expect(both.messages[0]).toContain("already serves the SessionTier old");
    expect(take(resources, [tier("new")]).names).toEqual(["new"]);
  });

  it("cannot use a port of the sidecar", () => {
    const { names, messages } = take(inPod(), [tier("a", { port: 7_443 })]);
    expect([names, messages[0]]).toEqual([[], expect.stringContaining("for other sidecars")]);
  });
});
