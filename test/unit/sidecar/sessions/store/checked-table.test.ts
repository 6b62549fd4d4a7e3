/** The disk returns wrong bits while the file is open. */
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { DamagedFileError } from "../../../../../sidecar/sessions/store/checked-table.ts";
import { RecordFile } from "../../../../../sidecar/sessions/store/record-file.ts";
import { partitionOf } from "../../../../../sidecar/sessions/store/records/index.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const version = { low: 1, high: 1 };
const times = { firstVersion: version, version, expiresAtMs: 1e12, hardExpiresAtMs: 1e12 };
const keys = Array.from({ length: 300 }, (_, index) => `key ${100 + index}`);

/** An open file, and a function that changes bits wherever a text occurs in it. */
function fileInUse(valueBytes = 300) {
  const path = join(temporaryFolder(), "x.mdb");
  const file = new RecordFile(path, { isOnDisk: false });
  onTestFinished(() => file.close());
  for (const key of keys) {
    const value = Buffer.alloc(valueBytes, ".").fill(`user ${key.slice(4)}`, valueBytes - 8);
    file.put([key, { ...times, tags: [`tag--${key.slice(4)}`], value }], undefined);
  }
  file.commit();
  const bytes = readFileSync(path);
  const flip = (text: string, offset: number, bits: number): void => {
    const fd = openSync(path, "r+");
    for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) {
      bytes.writeUInt8(bytes.readUInt8(at + offset) ^ bits, at + offset);
      writeSync(fd, bytes, at + offset, 1, at + offset);
    }
    closeSync(fd);
  };
  return { file, flip };
}

test.each([300, 9_000])("a damaged value of %i bytes is not read, and stops the store", (size) => {
  const { file, flip } = fileInUse(size);
  flip("user 123", 7, 1);
  expect(() => file.get("key 123")).toThrow(DamagedFileError);
  expect(() => [...file.list({ partition: partitionOf("key 123") })]).toThrow(DamagedFileError);
  expect(() => file.commit()).toThrow(DamagedFileError);
});

test.each([
  ["its partition", -2, 0x80],
  ["its partition", -1, 0x01],
  ["a later key", 0, 0x10],
  ["an earlier key", 0, 0x40],
])("a record whose key is damaged (%s) never counts as absent", (_name, offset, bits) => {
  const { file, flip } = fileInUse();
  for (const key of keys) {
    flip(key, offset, bits);
    expect(() => file.get(key)).toThrow(DamagedFileError);
    expect(() => [...file.list({ partition: partitionOf(key) })]).toThrow(DamagedFileError);
    // The text is gone if the damage was inside it.
    flip(offset < 0 ? key : String.fromCharCode(0x6b ^ bits) + key.slice(1), offset, bits);
    expect(file.get(key)).toBeDefined();
  }
});

test.each([0x10, 0x20])("a session whose tag is damaged does not escape a search", (bits) => {
  const { file, flip } = fileInUse();
  flip("tag--123", 2, bits);
  const search = () => [...file.tagged("tag--123", new Set([partitionOf("key 123")]))];
  expect(search).toThrow(DamagedFileError);
});
