import { expect, test } from "vitest";
import { minorOf } from "../../../../../cli/cluster/check/minor-version.ts";

test.each([
  [{ gitVersion: "v1.29.14" }, 29],
  [{ gitVersion: "v1.36.1-gke.5" }, 36],
  [{ gitVersion: "v2.0.0" }, Number.POSITIVE_INFINITY],
  [{ gitVersion: "master" }, undefined],
  [{}, undefined],
  ["v1.36.1", undefined],
  [null, undefined],
])("the minor version of %j is %s", (answer, minor) => {
  expect(minorOf(answer)).toBe(minor);
});
