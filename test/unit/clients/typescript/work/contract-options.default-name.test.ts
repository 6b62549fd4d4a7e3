import { expect, test } from "vitest";
import { checkName, defaultName } from "../../../../../clients/typescript/work/contract-options.ts";

test.each([
  ["acme.v1.MyMessage", "my-message"],
  ["MyMessage", "my-message"],
  ["acme.HTTPRequest", "http-request"],
  ["acme.ThumbnailV2Request", "thumbnail-v2-request"],
  ["acme.snake_case_", "snake-case"],
  [`a.${"X".repeat(80)}`, "x".repeat(63)],
])("the default name for the type %s is %s", (typeName, name) => {
  expect(defaultName(typeName)).toBe(name);
  expect(checkName(name)).toBe(name);
});

test.each(["", "-a", "a-", "A", "a.b", "ä", "x".repeat(64)])("the name %j is refused", (name) => {
  expect(() => checkName(name)).toThrow(/at most 63/);
});
