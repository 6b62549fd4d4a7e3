import { expect, test } from "vitest";
import { databaseErrorOf } from "../../../../../sidecar/work/postgres/problems.ts";

test.each([
  ["the driver ends a statement", new Error("Query read timeout"), true],
  ["the server ends a statement", { code: "57014" }, true],
  ["no connection comes about", new Error("timeout expired"), false],
])("a slow database is told from one that cannot be reached: %s", (_, error, isSlow) => {
  expect(databaseErrorOf(error, "db").message.includes("slow")).toBe(isSlow);
});
