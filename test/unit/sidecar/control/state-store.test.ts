import { createHash } from "node:crypto";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { create } from "@bufbuild/protobuf";
import { describe, expect, it } from "vitest";
import {
  ConfigDeltaSchema,
  PeersDeltaSchema,
} from "../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { StoredIdentitySchema } from "../../../../proto/gen/spillway/control/v1/stored_pb.ts";
import { StateFolder } from "../../../../sidecar/control/state-folder.ts";
import { StateStore } from "../../../../sidecar/control/state-store.ts";
import { ConfigCache } from "../../../../sidecar/control/protocol/index.ts";
import { silentLogger } from "../../../../runtime/index.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { controlResource } from "./control-resource.ts";

const identity = create(StoredIdentitySchema, { nodeId: "n", privateKeyPem: "KEY" });

function version(number: number) {
  return { number: BigInt(number), digest: new Uint8Array([number]) };
}

function setOf(text: string) {
  const content = new TextEncoder().encode(text);
  const hash = createHash("sha256").update(content).digest("hex");
  return { $typeName: "spillway.control.v1.DescriptorSet" as const, hash, content };
}

/** What the operator told: a demand with these descriptors. */
function heldWith(held: ConfigCache, number: number, text: string): ConfigCache {
  const set = setOf(text);
  held.addDescriptorSet(set);
  const resources = [controlResource({ uid: "u", descriptorSet: set.hash })];
  held.applyConfig(create(ConfigDeltaSchema, { version: version(number), resources }));
  return held;
}

async function open(path: string, logger = silentLogger): Promise<StateStore> {
  return new StateStore(await StateFolder.open(path), logger);
}

describe("the state store", () => {
  it("restores identity, configuration and peers after a restart", async () => {
    const path = temporaryFolder();
    const states = await open(path);
    const held = heldWith(new ConfigCache(), 1, "one");
    held.applyPeers(create(PeersDeltaSchema, { version: version(1), peers: [{ nodeId: "p" }] }));
    await states.writeIdentity(identity);
    await states.writeConfig(held);
    await states.writePeers(held);
    const read = await (await open(path)).read();
    expect(read.identity).toEqual(identity);
    const again = new ConfigCache(read.config);
    expect(again.resources()).toEqual(held.resources());
    expect(again.descriptorSets()).toEqual(held.descriptorSets());
    expect(again.peers()).toEqual(held.peers());
    expect([again.configVersion, again.peersVersion]).toEqual([
      held.configVersion,
      held.peersVersion,
    ]);
  });

  it("is empty at the first start", async () => {
    const read = await (await open(temporaryFolder())).read();
    expect(read.identity).toBeUndefined();
    expect(new ConfigCache(read.config).configVersion).toBeUndefined();
  });

  it("retains only referenced descriptor sets, even across a restart", async () => {
    const path = temporaryFolder();
    const held = heldWith(new ConfigCache(), 1, "one");
    await (await open(path)).writeConfig(held);
    const states = await open(path);
    await states.read();
    await states.writeConfig(heldWith(held, 2, "two"));
    const files = readdirSync(path).filter((name) => name.startsWith("descriptors-"));
    expect(files).toEqual([`descriptors-${setOf("two").hash}`]);
  });

  it("skips a damaged file with a warning, and reads the rest", async () => {
    const path = temporaryFolder();
    const states = await open(path);
    await states.writeIdentity(identity);
    await states.writeConfig(heldWith(new ConfigCache(), 1, "one"));
    writeFileSync(join(path, "configuration"), "damaged");
    const warnings: unknown[] = [];
    const logger = { ...silentLogger, warn: (fields: unknown) => void warnings.push(fields) };
    const read = await (await open(path, logger)).read();
    expect(read.identity).toEqual(identity);
    expect(read.config.config).toBeUndefined();
    expect(warnings).toMatchObject([{ file: "configuration" }]);
  });
});
