import { describe, expect, it } from "vitest";
import { isApiObject, keyOf, splitKey } from "../../../../operator/kubernetes/index.ts";
import { resourcePath } from "../../../../operator/kubernetes/resource-type.ts";

const pods = { group: "", version: "v1", plural: "pods", kind: "Pod", namespaced: true };
const nodes = { ...pods, plural: "nodes", kind: "Node", namespaced: false };
const apps = { ...pods, group: "apps", plural: "deployments", kind: "Deployment" };

describe("resource paths", () => {
  it("address collections, objects and subresources of every group", () => {
    expect(resourcePath(pods, {})).toBe("/api/v1/pods");
    expect(resourcePath(pods, { namespace: "a" })).toBe("/api/v1/namespaces/a/pods");
    expect(resourcePath(nodes, { name: "n" })).toBe("/api/v1/nodes/n");
    const scale = { namespace: "a", name: "d", subresource: "scale" };
    expect(resourcePath(apps, scale)).toBe("/apis/apps/v1/namespaces/a/deployments/d/scale");
    expect(resourcePath(pods, { namespace: "a", name: "../b" })).toBe(
      "/api/v1/namespaces/a/pods/..%2Fb",
    );
  });

  it.each([
    [pods, { name: "p" }],
    [nodes, { namespace: "a" }],
    [pods, { namespace: "a", name: "" }],
    [pods, { namespace: "a", name: ".." }],
    [pods, { namespace: "" }],
    [pods, { namespace: "a", subresource: "status" }],
  ])("that would address something else are refused: %o %o", (type, place) => {
    expect(() => resourcePath(type, place)).toThrow(
      expect.objectContaining({ code: "OPTION_INVALID" }),
    );
  });
});

describe("object keys", () => {
  it("split back into namespace and name", () => {
    for (const metadata of [{ namespace: "a", name: "b" }, { name: "b" }]) {
      expect(splitKey(keyOf({ metadata }))).toEqual(metadata);
    }
  });
});

describe("API objects", () => {
  it("must have metadata with a name", () => {
    expect(isApiObject({ metadata: { name: "a" } })).toBe(true);
    for (const value of [undefined, null, 7, [], {}, { metadata: {} }, { metadata: { name: 7 } }]) {
      expect(isApiObject(value)).toBe(false);
    }
  });
});
