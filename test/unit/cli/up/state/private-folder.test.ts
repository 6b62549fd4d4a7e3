import { mkdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { makePrivateFolder } from "../../../../../cli/up/state/private-folder.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

test("a new folder is accessible only to its owner, and can be reused", () => {
  const path = join(temporaryFolder(), "state");
  makePrivateFolder(path);
  makePrivateFolder(path);
  expect(statSync(path).mode & 0o777).toBe(0o700);
});

test("a symlink, a file and a folder that others can open are refused", () => {
  const base = temporaryFolder();
  mkdirSync(join(base, "open"), { mode: 0o755 });
  symlinkSync(base, join(base, "link"));
  writeFileSync(join(base, "file"), "");
  for (const [name, why] of [
    ["open", "other users can open it"],
    ["link", "it is not a folder"],
    ["file", "it is not a folder"],
  ] as const) {
    expect(() => makePrivateFolder(join(base, name))).toThrow(why);
  }
  expect(() => makePrivateFolder(join(base, "absent/state"))).toThrow("ENOENT");
});

test("another user's folder is refused, even if it is private", () => {
  const path = join(temporaryFolder(), "state");
  makePrivateFolder(path);
  const uid = process.getuid?.() ?? 0;
  const getuid = vi.spyOn(process, "getuid").mockReturnValue(uid + 1);
  onTestFinished(() => getuid.mockRestore());
  expect(() => makePrivateFolder(path)).toThrow(`it belongs to user ${uid}`);
});
