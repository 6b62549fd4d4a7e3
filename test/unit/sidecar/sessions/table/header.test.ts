import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { geometryOf, layoutOf } from "../../../../../sidecar/sessions/table/geometry.ts";
import {
  isReady,
  markCorrupt,
  describeMismatch,
  readHeader,
  retire,
  writeHeader,
} from "../../../../../sidecar/sessions/table/header.ts";
import { TableMemory } from "../../../../../sidecar/sessions/table/table-memory.ts";

const geometry = geometryOf({ entryCount: 100, entrySizeBytes: 320 });
const { fileBytes } = layoutOf(geometry);
const header = { geometry, seed: { low: -7, high: 8 }, id: { low: 9, high: -10 } };

function written(): TableMemory {
  const memory = new TableMemory(new ArrayBuffer(4_096));
  writeHeader(memory, header);
  return memory;
}

test("a header round-trips through a write and a read", () => {
  expect(readHeader(written(), fileBytes)).toEqual({ ok: true, isRetired: false, header });
});

test("the header shows that a table was retired or found corrupt", () => {
  const memory = written();
  expect(isReady(memory)).toBe(true);
  retire(memory);
  expect(isReady(memory)).toBe(false);
  expect(readHeader(memory, fileBytes)).toMatchObject({ ok: true, isRetired: true });
  markCorrupt(memory);
  expect(isReady(memory)).toBe(false);
  expect(readHeader(memory, fileBytes)).toMatchObject({
    ok: false,
    problem: expect.stringContaining("state is 3"),
  });
});

describe("an invalid header", () => {
  test.each([
    ["a file of something else", 0, 5, "the file's mark is 5, and would be 1415008339"],
    ["another layout", 1, 2, "the layout's version is 2, and would be 5"],
    ["another byte order", 2, 0x04030201, "the byte order is 67305985, and would be 16909060"],
    ["another header", 3, 64, "the header's length is 64, and would be 4096"],
    ["no set", 4, 0, "there is no table of 0 sets"],
    ["other ways", 5, 8, "the number of ways is 8, and would be 16"],
    ["a slot that is not word-aligned", 6, 321, "entries of 321 bytes"],
    ["one that is being made", 7, 0, "the state is 0, and would be 1"],
  ])("is refused with the offending value: %s", (_, word, value, words) => {
    const memory = written();
    memory.setWord(word, value);
    expect(readHeader(memory, fileBytes)).toMatchObject({
      ok: false,
      problem: expect.stringContaining(words),
    });
  });

  test("is refused with both sizes if the file is truncated", () => {
    expect(readHeader(written(), fileBytes - 4_096)).toMatchObject({
      ok: false,
      problem: expect.stringMatching(`length.*${fileBytes - 4_096}.*${fileBytes}`),
    });
  });
});

test("a corrupted header is either refused or consistent with the file's length", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(17), fc.integer()), { maxLength: 4 }),
      fc.nat(2 ** 31),
      (changes, length) => {
        const memory = written();
        for (const [word, value] of changes) memory.setWord(word, value);
        const read = readHeader(memory, length);
        if (read.ok) expect(layoutOf(read.header.geometry).fileBytes).toBe(length);
        else expect(read.problem).not.toBe("");
      },
    ),
  );
});

test("a geometry mismatch shows the actual and the requested entry count and size", () => {
  const asked = { entryCount: 100, entrySizeBytes: 320 };
  expect(describeMismatch(geometry, asked)).toBeUndefined();
  expect(describeMismatch(geometry, { ...asked, entryCount: 200 })).toMatch(
    /102 entries of 320 bytes.*200 entries of 320 bytes/,
  );
  expect(describeMismatch(geometry, { ...asked, entrySizeBytes: 64 })).toContain(
    "entries of 64 bytes",
  );
});
