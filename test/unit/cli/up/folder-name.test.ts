import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { dnsLabel, nameFolder } from "../../../../cli/up/folder-name.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

test.each([
  ["thumbnails", "thumbnails"],
  ["My Shop_2", "my-shop-2"],
  ["--x--", "x"],
  ["äöü", "folder"],
  [`${"a".repeat(62)}-b`, "a".repeat(62)],
])("the folder name %j becomes the namespace %s", (name, expected) => {
  expect(dnsLabel(name)).toBe(expected);
});

test("a symlink to a folder gets the same identity as the folder", () => {
  const folder = temporaryFolder();
  mkdirSync(join(folder, "real"));
  symlinkSync(join(folder, "real"), join(folder, "link"));
  const real = nameFolder(join(folder, "real"));
  const link = nameFolder(join(folder, "link"));
  expect({ ...link, shown: "" }).toEqual({ ...real, shown: "" });
});

test("two folders with the same name get different cluster ids", () => {
  const [left, right] = [temporaryFolder(), temporaryFolder()].map((it) => {
    mkdirSync(join(it, "shop"));
    return nameFolder(join(it, "shop"));
  });
  expect(left?.namespace).toBe(right?.namespace);
  expect(left?.clusterId).not.toBe(right?.clusterId);
});

test("a file is refused in place of a folder", () => {
  const file = join(temporaryFolder(), "apps.yaml");
  writeFileSync(file, "");
  expect(() => nameFolder(file)).toThrow("is not a folder");
});
