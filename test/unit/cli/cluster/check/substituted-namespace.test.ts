import { expect, test } from "vitest";
import { substitutedNamespace } from "../../../../../cli/cluster/check/substituted-namespace.ts";

const spec = {
  expression: "a.b == 'sys' || c(sys)",
  values: ["kube-system", "sys"],
  ref: { namespace: "sys" },
};

test("a namespace that replaces the expected one everywhere is returned", () => {
  const found = {
    ref: { namespace: "other" },
    expression: "a.b == 'other' || c(other)",
    values: ["kube-system", "other"],
  };
  expect(substitutedNamespace(spec, found, "sys")).toBe("other");
});

test.each([
  ["nothing differs", spec],
  ["two stand for it", { ...spec, ref: { namespace: "one" }, values: ["kube-system", "two"] }],
  ["two namespaces replace it in one string", { ...spec, expression: "a.b == 'one' || c(two)" }],
  ["another string differs", { ...spec, expression: "a-b == 'one' || c(one)" }],
  ["another name differs", { ...spec, values: ["kube-public", "sys"], ref: { namespace: "one" } }],
  ["a field is missing", { ...spec, ref: {} }],
  ["a field is more", { ...spec, ref: { namespace: "one", name: "x" } }],
  ["a list is longer", { ...spec, values: ["kube-system", "one", "two"] }],
  ["it is not an object", undefined],
])("no namespace is returned when %s", (_, found) => {
  expect(substitutedNamespace(spec, found, "sys")).toBeUndefined();
});
