import { describe, expect, test } from "vitest";
import {
  ClusterError,
  toClusterError,
  forbiddenError,
} from "../../../../cli/cluster/cluster-error.ts";
import { ApiError, type ApiErrorCode } from "../../../../operator/kubernetes/index.ts";
import { withFacts } from "../message-facts.ts";

describe("a missing permission", () => {
  test.each([
    [
      'pods is forbidden: User "ann" cannot list resource "pods" in API group "" in the namespace "shop"',
      withFacts("ann", "list pods", "namespace shop", "kubectl auth can-i list pods -n shop"),
    ],
    [
      'demands.spillway.dev is forbidden: User "ann" cannot list resource "demands" in API group "spillway.dev" in the namespace "shop"',
      withFacts("ann", "namespace shop", "kubectl auth can-i list demands.spillway.dev -n shop"),
    ],
    [
      'namespaces is forbidden: User "ann" cannot list resource "namespaces" in API group "" at the cluster scope',
      expect.stringMatching(/^ann .*whole cluster.* kubectl auth can-i list namespaces$/),
    ],
    ["denied by a policy", withFacts("denied by a policy", "administrator")],
  ])("%s", (said, message) => {
    expect(forbiddenError(said)).toMatchObject({ code: "FORBIDDEN", message });
  });
});

describe("toClusterError", () => {
  test.each<[ApiErrorCode, string, boolean]>([
    ["CREDENTIALS_INVALID", "KUBECONFIG_INVALID", true],
    ["UNREACHABLE", "UNREACHABLE", true],
    ["TIMEOUT", "UNREACHABLE", true],
    ["UNAUTHORIZED", "UNAUTHORIZED", true],
    ["FORBIDDEN", "FORBIDDEN", true],
    ["SERVER_ERROR", "API_FAILED", false],
    ["MALFORMED_ANSWER", "API_FAILED", false],
  ])("maps %s to %s", (from, to, isGeneral) => {
    const error = toClusterError(new ApiError(from, "it said so"), { server: "https://api" });
    expect(error).toMatchObject({ code: to, appliesToAllPods: isGeneral });
    expect(error.message).toBe(`${error.text}. ${error.remedy}`);
  });

  test("returns a ClusterError unchanged, and rethrows a programming error", () => {
    const own = new ClusterError("POD_GONE", { text: "a", remedy: "B." });
    expect(toClusterError(own, { server: "" })).toBe(own);
    expect(() => toClusterError(new TypeError("bug"), { server: "" })).toThrow(TypeError);
  });
});
