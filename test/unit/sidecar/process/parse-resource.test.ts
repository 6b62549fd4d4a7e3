import { create } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import { ResourceSchema } from "../../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import {
  type Capability,
  check,
  type Demand,
  schemas,
  type SessionTier,
  sidecarResource,
} from "../../../../resources/index.ts";
import { parseResource } from "../../../../sidecar/process/parse-resource.ts";
import { capabilityManifest, demandManifest, tierManifest } from "../../../support/manifests.ts";
import { controlResource, type ControlResourceOptions } from "../control/control-resource.ts";

const descriptorSet = "ab".repeat(32);

describe("a resource that is sent to a sidecar", () => {
  test.each([
    ["Demand", demandManifest, { maxProviders: 1_000, lease: { maxRuntimeMs: 600_000 } }],
    ["Capability", capabilityManifest, { concurrency: 1, maxDemands: 8 }],
    ["SessionTier", tierManifest, { table: { entryCount: 10_000 }, maxStalenessMs: 0 }],
  ] as const)(
    "of kind %s is parsed completely, as the operator and `spillway up` write it",
    (kind, manifest, settings) => {
      const checked = check<Demand | Capability | SessionTier>(schemas[kind], manifest());
      if (!checked.ok) throw new Error(JSON.stringify(checked.refusals));
      const told = sidecarResource(checked.value, { name: "thumbs", descriptorSet });
      expect(parseResource(told)).toMatchObject({
        kind,
        resource: { name: "thumbs", settings },
        ignored: [],
      });
    },
  );

  test("has a contract with message names and the hash of the descriptor set", () => {
    const read = parseResource(controlResource({ name: "a", descriptorSet }));
    const contract = { request: "echo.v1.Ask", response: "echo.v1.Answer", descriptorSet };
    expect(read).toMatchObject({ resource: { contract } });
  });

  test("has the zones and hosts of a tier's relief pods", () => {
    const owners = [{ name: "a", zone: "north", host: 1 }, { name: "b" }];
    const participants = { owners, hashSeed: "0".repeat(16) };
    const tier = create(ResourceSchema, {
      kind: "SessionTier",
      name: "a",
      spec: "{}",
      participants,
    });
    const members = [{ nodeId: "a", zone: "north", host: 1 }, { nodeId: "b" }];
    const epoch = { number: 0, members };
    expect(parseResource(tier)).toHaveProperty("resource.participants.epoch", epoch);
  });

  test("from a newer operator is accepted, and its unknown fields are listed as ignored", () => {
    const spec = { colour: "red", queue: { maxJobs: 5, shape: 1 } };
    expect(parseResource(controlResource({ name: "a", spec }))).toMatchObject({
      resource: { settings: { queue: { maxJobs: 5 } } },
      ignored: ["colour", "queue.shape"],
    });
  });

  const wrong: readonly (readonly [string, ControlResourceOptions, string])[] = [
    ["has no name", { name: "" }, '"" is not a name'],
    ["has a name with capitals", { name: "Thumbnails" }, '"Thumbnails" is not a name'],
    ["has a name of 64 characters", { name: "a".repeat(64) }, "is not a name"],
    ["has no request", { request: "" }, "contract.request is not a message's name"],
    [
      "has a request that is not a name",
      { request: "a..B" },
      "contract.request is not a message's",
    ],
    ["has no response", { response: "" }, "contract.response is not a message's name"],
    ["has no contract", { spec: { contract: null } }, "contract.request is not a message's name"],
    ["has a value out of range", { spec: { maxProviders: 5_000 } }, "maxProviders is 5000"],
    [
      "is a Capability that delivers to a path without a slash",
      { kind: "Capability", spec: { deliver: { port: 1, path: "x" } } },
      'deliver.path is "x"',
    ],
    [
      "is a SessionTier with a capacity of 0",
      { kind: "SessionTier", spec: { table: { entryCount: 0 } } },
      "table.entryCount is 0",
    ],
    ["is of a later kind", { kind: "Later" }, "this sidecar is too old to know its kind"],
  ];
  test.each(wrong)("is refused when it %s", (_what, told, says) => {
    const refused = expect.stringContaining(says);
    expect(parseResource(controlResource({ name: "a", ...told }))).toEqual({ refused });
  });

  test.each(["", "{", "5", "null", "[]", `{"a":"${"x".repeat(262_144)}"}`])(
    "is refused when its spec is %.10s",
    (spec) => {
      const told = { ...controlResource({ name: "a" }), spec };
      expect(parseResource(told)).toEqual({ refused: "its spec is not a JSON record" });
    },
  );
});
