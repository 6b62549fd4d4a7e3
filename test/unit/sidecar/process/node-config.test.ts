import { createHash } from "node:crypto";
import { describe, expect, it } from "vitest";
import { stringify } from "yaml";
import { parseNodeConfig } from "../../../../sidecar/process/node-config.ts";

const content = Buffer.from("descriptors");
const hash = createHash("sha256").update(content).digest("hex");
const demand = { kind: "Demand", name: "thumbnails", spec: "{}", descriptorSet: hash };

function config(changes: Record<string, unknown> = {}): Record<string, unknown> {
  return {
    clusterId: "local",
    namespace: "thumbnails",
    nodeId: "web-0.12345678",
    descriptorSets: [{ hash, content: content.toString("base64") }],
    resources: [demand],
    sharedMemoryFolder: "/dev/shm/spillway",
    ...changes,
  };
}

describe("parseNodeConfig", () => {
  it("accepts a complete configuration", () => {
    const result = parseNodeConfig(stringify(config()));
    expect(result.ok && result.value.resources[0]).toMatchObject(demand);
  });

  const wrong: [string, Record<string, unknown>, string, RegExp][] = [
    ["no cluster", { clusterId: "" }, "clusterId", /is missing/],
    ["a bad namespace", { namespace: "A_b" }, "namespace", /does not match/],
    ["a bad node id", { nodeId: "a/b" }, "nodeId", /does not match/],
    ["a port", { listeners: { peer: { port: 70_000 } } }, "listeners.peer.port", /not a port/],
    [
      "an application's socket over 107 bytes",
      { listeners: { appSocket: `/${"x".repeat(107)}` } },
      "listeners.appSocket",
      /too long/,
    ],
    [
      "a socket of operations over 107 bytes",
      { listeners: { opsSocket: `/${"x".repeat(107)}` } },
      "listeners.opsSocket",
      /too long/,
    ],
    [
      "descriptors of another hash",
      { descriptorSets: [{ hash: "00", content: "" }] },
      "descriptorSets[0].hash",
      /SHA-256/,
    ],
    [
      "a static peer without a host",
      { discovery: { staticPeers: [{ nodeId: "a", port: 1 }] } },
      "discovery.staticPeers[0].host",
      /missing/,
    ],
    [
      "more resources than a sidecar has",
      { resources: Array.from({ length: 3_001 }, () => ({})) },
      "resources",
      /too many/,
    ],
    ["a field of an earlier version", { demands: [] }, "demands", /no such field/],
  ];
  it.each(wrong)("refuses %s, naming the field", (_what, changes, fieldPath, rule) => {
    const result = parseNodeConfig(stringify(config(changes)));
    expect(result.ok).toBe(false);
    if (!result.ok) {
      expect(result.failure.fieldPath).toBe(fieldPath);
      expect(result.failure.rule).toMatch(rule);
    }
  });

  it("names the line of the field", () => {
    const result = parseNodeConfig("clusterId: a\nnamespace: b\nnodeId: 5\n");
    expect(!result.ok && result.failure.line).toBe(3);
  });

  it("names the line of a syntax error", () => {
    const result = parseNodeConfig("clusterId: a\nnamespace: [\n");
    expect(!result.ok && result.failure.line).toBeGreaterThan(1);
  });
});
