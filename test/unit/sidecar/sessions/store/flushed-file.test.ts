import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { flushFile, discardIfTorn } from "../../../../../sidecar/sessions/store/flushed-file.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

/** A file that was opened for writing when the machine had started as `before`. */
function written(before: string): string {
  const file = join(temporaryFolder(), "records.mdb");
  discardIfTorn(file, before);
  writeFileSync(file, "records");
  return file;
}

test("a file is reused after its process was killed", () => {
  const file = written("Monday");
  expect(discardIfTorn(file, "Monday")).toBe(false);
  expect(existsSync(file)).toBe(true);
});

test("a file that was open when the host crashed is discarded", () => {
  const file = written("Monday");
  expect(discardIfTorn(file, "Tuesday")).toBe(true);
  expect(existsSync(file)).toBe(false);
});

test("a file that was closed cleanly is reused after one reboot, but not after a second", () => {
  const file = written("Monday");
  flushFile(file);
  expect(discardIfTorn(file, "Tuesday")).toBe(false);
  expect(discardIfTorn(file, "Wednesday")).toBe(true);
});
