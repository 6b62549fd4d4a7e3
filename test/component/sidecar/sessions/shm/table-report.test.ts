import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  closeSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { formatTableReport } from "../../../../../cli/commands/table-command.ts";
import { geometryOf, layoutOf } from "../../../../../sidecar/sessions/table/index.ts";
import {
  removeTable,
  reportTable,
  SharedTable,
} from "../../../../../sidecar/sessions/shm/index.ts";
import { shmTable } from "../../../../support/shm-folder.ts";
import { isRoot, skipUnless } from "../../../../support/skip-unless.ts";

const life = { ttlMs: 60_000, maxAgeMs: 600_000, keepsTtl: false, keepsHardExpiry: true };

test("a report shows a table's statistics without attaching to it", async () => {
  const file = shmTable();
  const request = { entryCount: 100, entrySizeBytes: 128 };
  const table = await SharedTable.open({ file, request, isCreator: true });
  onTestFinished(() => table.close());
  for (const id of ["a", "b", "c", "d"]) {
    table.set(id, { ...life, value: Buffer.from("x"), tags: id === "d" ? ["gone"] : [] });
  }
  table.get("a");
  table.get("z");
  table.delete("b");
  table.revokeTag("gone");
  const report = reportTable(file, Date.now());
  expect(report).toMatchObject({
    generation: 1,
    capacity: 102,
    entries: 2,
    over: 1,
    tombstones: 1,
    revokedTags: 1,
    byAge: { minute: 2, older: 0 },
    counts: { hit: 1, miss: 1, write: 4, delete: 1 },
    processes: [{ slot: 0, processId: process.pid, isAttached: true }],
  });
  expect(reportTable(`${file}.1`, Date.now())).toEqual(report);
  expect(formatTableReport(report)).toMatch(/^entries +2 of 102 .*128 bytes/m);
  expect(formatTableReport(report)).toMatch(/last minute: 2,/);
});

test("a report shows counters per process, repairs and the ages of entries", async () => {
  const file = shmTable();
  const request = { entryCount: 24, entrySizeBytes: 128 };
  const table = await SharedTable.open({ file, request, isCreator: true });
  onTestFinished(() => table.close());
  const other = await SharedTable.open({ file });
  onTestFinished(() => other.close());
  const { controlsAt } = layoutOf(geometryOf(request));
  const content = openSync(`${file}.1`, "r+");
  // Locked by slot 7, which nobody has.
  writeSync(content, Buffer.from([15, 0, 0, 0]), 0, 4, controlsAt);
  closeSync(content);
  for (let n = 0; n < 50; n += 1) {
    table.set(`user-${String(n)}`, { ...life, ttlMs: 600_000, value: Buffer.from("x") });
  }
  other.get("nobody");
  const report = reportTable(file, Date.now() + 120_000);
  const { evict } = report.counts;
  expect(evict).toBeGreaterThan(10);
  expect(report).toMatchObject({
    byAge: { minute: 0, tenMinutes: 50 - evict },
    counts: { miss: 1, write: 50, repair: 1 },
    processes: [
      { slot: 0, counts: { miss: 0, write: 50 } },
      { slot: 1, counts: { miss: 1, write: 0 } },
    ],
  });
  expect(formatTableReport(report)).toMatch(/^repairs +1 /m);
});

/** A table that nobody has open. */
async function leftTable(): Promise<string> {
  const file = shmTable();
  const request = { entryCount: 100, entrySizeBytes: 128 };
  await (await SharedTable.open({ file, request, isCreator: true })).close();
  return file;
}

test("a report works for a table that no process ever attached to", async () => {
  const file = await leftTable();
  rmSync(`${file}.live`);
  expect(reportTable(file, 0)).toMatchObject({ processes: [{ isAttached: false }] });
});

test("a report on an unusable table fails with the reason", async () => {
  const file = await leftTable();
  chmodSync(`${file}.1`, 0o666);
  expect(() => reportTable(file, 0)).toThrow("other users can open it");
  const content = readFileSync(`${file}.1`);
  content.writeInt32LE(99, 4);
  writeFileSync(`${file}.1`, content);
  chmodSync(`${file}.1`, 0o660);
  expect(() => reportTable(file, 0)).toThrow(/version is 99.*another version of Spillway/);
  expect(await removeTable(file)).toMatchObject({ attachedCount: 0 });
});

skipUnless(isRoot(), "needs root: it gives a file to another user")("root", () => {
  test("can report on another user's table, but cannot open it", async () => {
    const file = await leftTable();
    chownSync(`${file}.1`, 65_532, 65_532);
    expect(reportTable(file, 0)).toMatchObject({ generation: 1 });
    await expect(SharedTable.open({ file, waitMs: 20 })).rejects.toThrow("belongs to another user");
  });

  test("does not map a file planted by another user, who could truncate it", async () => {
    const file = await leftTable();
    writeFileSync(`${file}.2`, Buffer.alloc(65_536));
    chownSync(`${file}.2`, 65_532, 65_532);
    const planted = openSync(`${file}.2`, "r");
    const request = { entryCount: 500, entrySizeBytes: 128 };
    await (await SharedTable.open({ file, request, isCreator: true })).close();
    expect(reportTable(file, 0).generation).toBe(3);
    expect(readFileSync(planted).equals(Buffer.alloc(65_536))).toBe(true);
    closeSync(planted);
  });
});

test("a table whose name ends in a number is not mistaken for a generation of another", async () => {
  const file = await leftTable();
  const request = { entryCount: 500, entrySizeBytes: 128 };
  await (await SharedTable.open({ file: `${file}.1`, request, isCreator: true })).close();
  expect(reportTable(`${file}.1`, 0).capacity).toBeGreaterThan(499);
  await removeTable(`${file}.1`);
  expect(reportTable(file, 0).capacity).toBeLessThan(499);
});

skipUnless(isRoot(), "needs root: it opens a table as two users")("two users of one group", () => {
  test("can each recreate the table without removing the other's files", async () => {
    const file = shmTable();
    chownSync(dirname(file), 0, 2_000);
    chmodSync(dirname(file), 0o1770);
    const room = new URL("../../../../../sidecar/sessions/shm/index.ts", import.meta.url).pathname;
    const capacities = [100, 200, 100].map((entryCount, user) => {
      const program = `
        import { SharedTable } from ${JSON.stringify(room)};
        process.setgroups([2000]); process.setgid(2000); process.setuid(${String(1_001 + user)});
        const request = { entryCount: ${String(entryCount)}, entrySizeBytes: 256 };
        const table = await SharedTable.open({ file: ${JSON.stringify(file)}, request, isCreator: true });
        console.log(table.capacity);
        await table.close();`;
      const args = ["--input-type=module-typescript", "--eval", program];
      return Number(execFileSync(process.execPath, args, { encoding: "utf8" }));
    });
    expect(capacities).toEqual([102, 204, 102]);
  });
});

test("removing a table reports how many processes were attached", async () => {
  const file = await leftTable();
  const user = await SharedTable.open({ file });
  onTestFinished(() => user.close());
  const { fileBytes } = reportTable(file, 0);
  expect(await removeTable(file)).toEqual({ fileBytes, attachedCount: 1 });
  expect(typeof user.get("ann")).toBe("symbol");
  await expect(removeTable(file)).rejects.toMatchObject({ code: "TABLE_MISSING" });
});

test("numbered files of other programs are not removed", async () => {
  const file = shmTable();
  writeFileSync(`${file}.1`, "a line of a log\n".repeat(1_000), { mode: 0o640 });
  await expect(removeTable(file)).rejects.toThrow("the file's mark is");
  expect(readdirSync(dirname(file))).toEqual(["sessions.1"]);
});

test.each(["/dev/shm/spillway-none/sessions", "/dev/shm/spillway-none"])(
  "a report on %s fails because there is no such table",
  (file) => {
    expect(() => reportTable(file, 0)).toThrow(`there is no table ${file}`);
  },
);
