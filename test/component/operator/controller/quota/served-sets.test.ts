/** The operator caches the contracts that it serves. Large ones must not exhaust its memory. */
import { create, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { expect, test } from "vitest";
import {
  maxServedBytes,
  ServedSets,
} from "../../../../../operator/controller/quota/served-sets.ts";
import { controllerRig, shopDemand, shopPaths } from "../../controller-rig.ts";

const setOf = (hash: string) => ({ hash, content: new Uint8Array(256 * 1_024) });
const sizeOf = (hash: string) => ({ hash, sizeBytes: 256 * 1_024 });
const most = maxServedBytes / (256 * 1_024);

test("each namespace has its own limit on descriptor sets", () => {
  const sets = new ServedSets({ charge: () => {} });
  for (let at = 0; at < most; at++) {
    expect(sets.hasCapacityFor("evil", sizeOf(`${at}`))).toBe(true);
    sets.add("evil", setOf(`${at}`));
  }
  expect(sets.hasCapacityFor("evil", sizeOf("more"))).toBe(false);
  expect(sets.hasCapacityFor("shop", sizeOf("more"))).toBe(true);
  sets.remove("evil", setOf("0"));
  expect(sets.hasCapacityFor("evil", sizeOf("more"))).toBe(true);
});

test("resources with the same contract share one descriptor set until the last is removed", () => {
  const sets = new ServedSets({ charge: () => {} });
  const first = sets.add("shop", setOf("a"));
  for (let at = 0; at < 2 * most; at++) expect(sets.add("shop", setOf("a"))).toBe(first);
  expect(sets.hasCapacityFor("shop", sizeOf("b"))).toBe(true);
  for (let at = 0; at < 2 * most; at++) sets.remove("shop", first);
  expect(sets.add("shop", setOf("a"))).toBe(first);
});

/** Valid, and as large as may be. */
function largeContract(comment: string) {
  const leadingComments = comment.padEnd(260_000);
  const file = {
    name: "images.proto",
    package: "images.v1",
    syntax: "proto3",
    messageType: [{ name: "Thumbnail" }, { name: "ThumbnailRequest" }],
    sourceCodeInfo: { location: [{ leadingComments }] },
  };
  const set = create(FileDescriptorSetSchema, { file: [file] });
  return Buffer.from(toBinary(FileDescriptorSetSchema, set)).toString("base64");
}

test("a Demand whose contract exceeds the namespace's limit reports it in its status", async () => {
  const rig = await controllerRig();
  try {
    const names = Array.from({ length: most + 2 }, (_, at) => `demand-${at}`);
    for (const name of names) {
      const demand = shopDemand(name, (it) => {
        it.spec.contract.schema = { descriptorSet: largeContract(name) };
      });
      rig.server.put(shopPaths.demands, demand);
    }
    await rig.lead();
    const refused = () =>
      names.filter((name) => {
        const status = JSON.stringify(rig.server.get(`${shopPaths.demands}/${name}`));
        return status.includes("may take 16 MiB together");
      });
    await rig.until(() => refused().length > 0, "a refused contract");
  } finally {
    await rig.stop();
  }
});
