/**
 * Random bytes overwrite the header and the locks of a table while processes use it. No process
 * crashes or touches memory outside the table, and all soon work again. If the table is beyond
 * repair, they move to its next generation.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync, readdirSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { layoutOf, readHeader, TableMemory } from "../../../sidecar/sessions/table/index.ts";
import { SharedTable } from "../../../sidecar/sessions/shm/index.ts";
import { mapFile } from "../../../sidecar/sessions/shm/libc.ts";
import { eventually } from "../../support/eventually.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { shmTable } from "../../support/shm-folder.ts";
import type { TableRole } from "../../torture/table-process.ts";

const program = new URL("../../torture/table-process.ts", import.meta.url).pathname;
const life = { ttlMs: 600_000, maxAgeMs: 600_000, keepsTtl: false, keepsHardExpiry: false };

function start(file: string, does: TableRole["does"], seed: number): ChildProcess {
  const role: TableRole = { file, keys: 100, seed, does, hasChild: false, hasThreads: false };
  const child = spawn(process.execPath, [program, JSON.stringify(role)], {
    stdio: ["ignore", "inherit", "inherit", "ipc"],
  });
  onTestFinished(() => {
    child.kill("SIGKILL");
  });
  return child;
}

/** Overwrites words of the newest generation's header or of its locks. */
function scribble(file: string, random: SeededRandom, into: "header" | "locks"): void {
  const name = readdirSync(dirname(file))
    .filter((it) => /\.\d+$/.test(it) && it.startsWith(basename(file)))
    .sort((one, other) => Number(other.split(".").at(-1)) - Number(one.split(".").at(-1)))[0];
  const path = `${dirname(file)}/${String(name)}`;
  const descriptor = openSync(path, "r+");
  const mapping = mapFile(descriptor, statSync(path).size, true);
  closeSync(descriptor);
  const memory = new TableMemory(mapping.buffer);
  const read = readHeader(memory, mapping.buffer.byteLength);
  const { controlsAt, sets } = read.ok
    ? layoutOf(read.header.geometry)
    : { controlsAt: 4_096, sets: 1 };
  const [first, count] = into === "header" ? [0, 40] : [controlsAt / 4, sets * 16];
  for (let change = 0; change < 20; change += 1) {
    memory.setWord(first + Math.floor(random.next() * count), Math.floor(random.next() * 2 ** 32));
  }
  mapping.close();
}

test.each(["header", "locks"] as const)(
  "random bytes in the %s crash no process, and all recover",
  async (into) => {
    const file = shmTable();
    const random = new SeededRandom(into.length);
    const request = { entryCount: 200, entrySizeBytes: 1_024 };
    const table = await SharedTable.open({ file, request, isCreator: true });
    onTestFinished(() => table.close());
    const children = [start(file, "write", 1), start(file, "read", 2), start(file, "read", 3)];
    let reads = 0;
    for (const child of children) {
      child.on("message", (news: { reads?: number }) => {
        reads += news.reads ?? 0;
      });
    }
    for (let round = 0; round < 12; round += 1) {
      const before = reads;
      await eventually(() => reads > before, { what: "a read" });
      scribble(file, random, into);
      // Each set is written and read: none stays locked by somebody who does not hold it.
      await eventually(
        () => {
          for (let key = 0; key < 300; key += 1) {
            const id = `after-${String(round)}-${String(key)}`;
            if (typeof table.set(id, { ...life, value: Buffer.from(id) }) === "symbol")
              return false;
            const found = table.get(id);
            if (!(found instanceof Uint8Array) || String(Buffer.from(found)) !== id) return false;
          }
          return true;
        },
        { what: `round ${String(round)}` },
      );
    }
    expect(children.map(({ exitCode, signalCode }) => exitCode ?? signalCode)).toEqual([
      null,
      null,
      null,
    ]);
    // A header that was overwritten is not mended: the next generation takes its place.
    const isAnew = readdirSync(dirname(file)).some((name) => /\.([2-9]|\d\d+)$/.test(name));
    expect(isAnew || into === "locks").toBe(true);
  },
  120_000,
);
