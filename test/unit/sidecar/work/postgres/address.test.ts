import { expect, test } from "vitest";
import { readAddress } from "../../../../../sidecar/work/postgres/address.ts";

test("only a pod without the annotation is asked for it, and a missing file is named", () => {
  expect(() => readAddress({ uriFile: "" })).toThrow("annotation");
  const misspelt = () => readAddress({ uriFile: "/no-such-secret/uri" });
  expect(misspelt).toThrow(/\/no-such-secret\/uri.*Secret/);
  expect(misspelt).not.toThrow("annotation");
});
