import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  type ConfigDelta,
  ConfigDeltaSchema,
  PeersDeltaSchema,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { ConfigCache } from "../../../../../sidecar/control/protocol/index.ts";
import { controlLimits } from "../../../../../sidecar/control/protocol/control-limits.ts";
import { controlResource } from "../control-resource.ts";

function version(number: number) {
  return { number: BigInt(number), digest: new Uint8Array([number & 255, number >> 8]) };
}

function demand(uid: string, generation = 1, descriptorSet = "set") {
  return controlResource({ uid, generation, descriptorSet });
}

function setOf(hash: string) {
  return {
    $typeName: "spillway.control.v1.DescriptorSet" as const,
    hash,
    content: new Uint8Array(),
  };
}

function deltaOf(init: Parameters<typeof create<typeof ConfigDeltaSchema>>[1]): ConfigDelta {
  return create(ConfigDeltaSchema, init);
}

function uids(held: ConfigCache): string[] {
  return held.resources().map(({ uid }) => uid);
}

describe("the cache of the operator's configuration", () => {
  it("is replaced by a delta without a base and changed by one with it", () => {
    const held = new ConfigCache();
    expect(
      held.applyConfig(deltaOf({ version: version(1), resources: [demand("a"), demand("b")] })),
    ).toBe("applied");
    const change = {
      base: version(1),
      version: version(2),
      resources: [demand("c")],
      removed: ["a"],
    };
    expect(held.applyConfig(deltaOf(change))).toBe("applied");
    expect(uids(held)).toEqual(["b", "c"]);
    held.applyConfig(deltaOf({ version: version(3), resources: [demand("d")] }));
    expect(uids(held)).toEqual(["d"]);
  });

  it("changes, removes, retains and snapshots resources of every kind alike", () => {
    const held = new ConfigCache();
    const resources = [
      controlResource({ uid: "a" }),
      controlResource({ uid: "b", kind: "SessionTier" }),
      controlResource({ uid: "c", kind: "Capability" }),
      controlResource({ uid: "d", kind: "Later" }),
    ];
    held.applyConfig(deltaOf({ version: version(1), resources }));
    expect(held.resources()).toEqual(resources);
    held.applyConfig(deltaOf({ base: version(1), version: version(2), removed: ["a"] }));
    held.applyConfig(deltaOf({ version: version(3), retained: ["b"] }));
    expect(uids(held)).toEqual(["b"]);
    expect(held.configSnapshot()?.resources).toEqual(resources.slice(1, 2));
  });

  it("rejects a delta whose base is not its current version", () => {
    const held = new ConfigCache();
    held.applyConfig(deltaOf({ version: version(2), resources: [demand("a")] }));
    const other = { ...version(2), digest: new Uint8Array([9]) };
    for (const base of [version(1), other]) {
      const change = deltaOf({ base, version: version(3), removed: ["a"] });
      expect(held.applyConfig(change)).toBe("gap");
    }
    expect(held.applyConfig(deltaOf({ removed: ["a"] }))).toBe("gap");
    expect(uids(held)).toEqual(["a"]);
  });

  it("rejects a stale version, even as a full snapshot", () => {
    const held = new ConfigCache();
    held.applyConfig(deltaOf({ version: version(5), resources: [demand("a")] }));
    expect(held.applyConfig(deltaOf({ version: version(5) }))).toBe("stale");
    expect(held.applyConfig(deltaOf({ version: version(4) }))).toBe("stale");
    expect(uids(held)).toEqual(["a"]);
  });

  it("retains the trust bundle and announcement key if a delta omits them", () => {
    const held = new ConfigCache();
    const key = new Uint8Array(32).fill(1);
    held.applyConfig(
      deltaOf({ version: version(1), trustBundle: { pem: "P" }, announcementKey: key }),
    );
    held.applyConfig(deltaOf({ version: version(2) }));
    expect([held.trustBundle, held.announcementKey]).toEqual(["P", key]);
  });

  it("drops unreferenced descriptor sets when it applies a delta", () => {
    const held = new ConfigCache();
    held.addDescriptorSet(setOf("one"));
    held.addDescriptorSet(setOf("two"));
    held.applyConfig(deltaOf({ version: version(1), resources: [demand("a", 1, "one")] }));
    expect(held.descriptorSets().map(({ hash }) => hash)).toEqual(["one"]);
  });

  it("refuses descriptor sets over its limit", () => {
    const held = new ConfigCache();
    for (let index = 0; index < controlLimits.maxDescriptorSets; index++) {
      expect(held.addDescriptorSet(setOf(String(index)))).toBe(true);
    }
    expect(held.addDescriptorSet(setOf("one more"))).toBe(false);
    expect(held.addDescriptorSet(setOf("0"))).toBe(true);
  });

  it("omits peers over its limit", () => {
    const held = new ConfigCache();
    const peers = Array.from({ length: controlLimits.maxPeers + 5 }, (_, index) => ({
      nodeId: `n${String(index)}`,
    }));
    held.applyPeers(create(PeersDeltaSchema, { version: version(1), peers }));
    expect(held.peers()).toHaveLength(controlLimits.maxPeers);
    const gone = { base: version(1), version: version(2), removed: ["n0"] };
    held.applyPeers(create(PeersDeltaSchema, { ...gone, peers: [{ nodeId: "new" }] }));
    expect(held.peers().at(-1)?.nodeId).toBe("new");
  });

  it("accepts any snapshot after forgetVersions(), and retains its resources until then", () => {
    const held = new ConfigCache();
    held.applyConfig(deltaOf({ version: version(7), resources: [demand("a")] }));
    held.forgetVersions();
    expect(uids(held)).toEqual(["a"]);
    expect(held.configSnapshot()).toBeUndefined();
    expect(held.applyConfig(deltaOf({ version: version(3), resources: [demand("b")] }))).toBe(
      "applied",
    );
    expect(uids(held)).toEqual(["b"]);
  });

  it("matches a model after any deltas, and is restored from its snapshot", async () => {
    const step = fc.record({
      put: fc.array(fc.tuple(fc.constantFrom("a", "b", "c", "d"), fc.integer({ min: 1, max: 9 }))),
      removed: fc.array(fc.constantFrom("a", "b", "c", "d")),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 8 }), (steps) => {
        const held = new ConfigCache();
        const model = new Map<string, number>();
        held.applyConfig(deltaOf({ version: version(1) }));
        for (const [index, { put, removed }] of steps.entries()) {
          const names = new Set(put.map(([uid]) => uid));
          const gone = removed.filter((uid) => !names.has(uid));
          for (const uid of gone) model.delete(uid);
          for (const [uid, generation] of put) model.set(uid, generation);
          const delta = {
            base: version(index + 1),
            version: version(index + 2),
            resources: put.map(([uid, generation]) => demand(uid, generation)),
            removed: gone,
          };
          expect(held.applyConfig(deltaOf(delta))).toBe("applied");
        }
        const shown = (each: ConfigCache) =>
          each
            .resources()
            .map(({ uid, generation }) => [uid, Number(generation)])
            .toSorted();
        expect(shown(held)).toEqual([...model].toSorted());
        const again = new ConfigCache({ config: held.configSnapshot() });
        expect(shown(again)).toEqual(shown(held));
        expect(again.configVersion).toEqual(held.configVersion);
      }),
    );
  });
});
