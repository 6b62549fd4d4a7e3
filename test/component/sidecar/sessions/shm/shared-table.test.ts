import { execFileSync } from "node:child_process";
import {
  chmodSync,
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { maxDurationMs } from "../../../../../runtime/duration.ts";
import { defaultLifetime } from "../../../../../runtime/pure/session-lifetime.ts";
import { busy } from "../../../../../sidecar/sessions/table/index.ts";
import {
  type SessionToWrite,
  SharedTable,
  type SharedTableOptions,
  retryWhileBusy,
} from "../../../../../sidecar/sessions/shm/index.ts";
import { tryLockByte } from "../../../../../sidecar/sessions/shm/libc.ts";
import { TableFiles } from "../../../../../sidecar/sessions/shm/table-files.ts";
import { eventually } from "../../../../support/eventually.ts";
import { shmTable } from "../../../../support/shm-folder.ts";

const request = { entryCount: 100, entrySizeBytes: 256 };

async function open(options: SharedTableOptions): Promise<SharedTable> {
  const table = await SharedTable.open(options);
  onTestFinished(() => table.close());
  return table;
}

const session = (text: string, rest: Partial<SessionToWrite> = {}): SessionToWrite => ({
  value: Buffer.from(text),
  ttlMs: 60_000,
  maxAgeMs: 600_000,
  keepsTtl: false,
  keepsHardExpiry: true,
  ...rest,
});
const read = (table: SharedTable, id: string): string | undefined | symbol => {
  const found = table.get(id);
  return found instanceof Uint8Array ? Buffer.from(found).toString("utf8") : found;
};

/** A read as an application's: again while the table is busy. */
const tried = (table: SharedTable) =>
  retryWhileBusy(
    () => table.get("ann"),
    () => table.refusal,
  );

test("a value's buffer cannot be transferred, so other values stay intact", async () => {
  const table = await open({ file: shmTable(), request, isCreator: true });
  table.set("ann", session("one"));
  table.set("bea", session("two"));
  const ann = table.get("ann");
  const bea = table.get("bea");
  if (!(ann instanceof Buffer && ann.buffer instanceof ArrayBuffer)) throw new Error("no session");
  const transfer = [ann.buffer];
  expect(() => structuredClone(ann, { transfer })).toThrow(DOMException);
  expect([String(ann), String(bea), read(table, "ann")]).toEqual(["one", "two", "one"]);
});

test("an unchanged table is swept every 5 s, and at each tick if it has a listener", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const table = await open({ file: shmTable(), request, isCreator: true });
  const countAfter = (ms: number): number => {
    vi.advanceTimersByTime(ms);
    return table.entryCount;
  };
  expect(countAfter(1_000)).toBe(0);
  table.set("ann", session("one"));
  expect([countAfter(4_500), countAfter(500), countAfter(500)]).toEqual([0, 1, 1]);
  table.setRemovalListener(() => undefined);
  table.set("bea", session("two"));
  expect(countAfter(500)).toBe(2);
});

test("setting the clock back does not hide a session that is written afterwards", async () => {
  const file = shmTable();
  const clock = vi.spyOn(Date, "now");
  onTestFinished(() => clock.mockRestore());
  const nowMs = 1_800_000_000_000;
  clock.mockReturnValue(nowMs + 3_600_000);
  const table = await open({ file, request, isCreator: true });
  const other = await open({ file });
  clock.mockReturnValue(nowMs);
  other.set("ann", session("x"));
  expect(read(table, "ann")).toBe("x");
});

test("a lock call that the kernel refuses throws, and is not taken for a held lock", () => {
  const file = `${shmTable()}.live`;
  writeFileSync(file, "");
  const descriptor = openSync(file, "r");
  onTestFinished(() => {
    closeSync(descriptor);
  });
  expect(() => tryLockByte(descriptor, 0)).toThrow("locking failed: bad file descriptor");
});

describe("a shared table", () => {
  test("is awaited by a process that is not its creator, until a timeout with TABLE_MISSING", async () => {
    const file = shmTable();
    const waiting = open({ file });
    await open({ file, request, isCreator: true });
    await waiting;
    await expect(open({ file: shmTable(), waitMs: 50 })).rejects.toMatchObject({
      code: "TABLE_MISSING",
      message: expect.stringContaining("after 50 ms"),
    });
  });

  test("is created once when many creators open it concurrently", async () => {
    const file = shmTable();
    const tables = await Promise.all(
      Array.from({ length: 8 }, () => open({ file, request, isCreator: true })),
    );
    tables[0]?.set("ann", session("one table"));
    expect(tables.map((table) => read(table, "ann"))).toEqual(Array(8).fill("one table"));
    expect(readdirSync(dirname(file)).sort()).toEqual([
      "sessions.1",
      "sessions.live",
      "sessions.lock",
    ]);
  });

  test("belongs to the group of its processes", async () => {
    const file = shmTable();
    await open({ file, request, isCreator: true });
    for (const name of readdirSync(dirname(file))) {
      expect(statSync(`${dirname(file)}/${name}`).mode & 0o777, name).toBe(0o660);
    }
  });

  test.each(["live", "lock"])(
    "is not created beside a .%s file that another user could use to forge attachments",
    async (ending) => {
      const file = shmTable();
      writeFileSync(`${file}.${ending}`, "");
      chmodSync(`${file}.${ending}`, 0o666);
      await expect(open({ file, request, isCreator: true })).rejects.toMatchObject({
        code: "FILE_REFUSED",
        message: expect.stringContaining(
          `.${ending} belongs to another user, or other users can open it`,
        ),
      });
      rmSync(`${file}.${ending}`);
      symlinkSync("/dev/null", `${file}.${ending}`);
      await expect(open({ file, request, isCreator: true })).rejects.toThrow("ELOOP");
    },
  );

  test("with other sizes is refused with both sizes, and recreated by a creator", async () => {
    const file = shmTable();
    const first = await open({ file, request, isCreator: true });
    const larger = { ...request, entrySizeBytes: 512 };
    await expect(open({ file, request: larger })).rejects.toMatchObject({
      code: "GEOMETRY_DIFFERS",
      message: expect.stringMatching(/102 entries of 256 bytes, .* 100 entries of 512 bytes/),
    });
    const second = await open({ file, request: larger, isCreator: true });
    second.set("ann", session("anew"));
    // Who is attached to the one before follows.
    await eventually(() => read(first, "ann") === "anew");
    expect(readdirSync(dirname(file))).toContain("sessions.2");
    expect(readdirSync(dirname(file))).not.toContain("sessions.1");
  });

  test("is reused by a creator that requests no sizes, or else created with the defaults", async () => {
    const file = shmTable();
    const first = await open({ file, request, isCreator: true });
    first.set("ann", session("kept"));
    for (const asked of [{}, { request: { entryCount: 100 } }]) {
      const second = await open({ file, ...asked, isCreator: true });
      expect(read(second, "ann")).toBe("kept");
    }
    const fresh = await open({ file: shmTable(), isCreator: true });
    expect([fresh.capacity, fresh.entrySizeBytes]).toEqual([10_009, 1_024]);
  });

  test("inherits the sizes of the table that it replaces, unless others are requested", async () => {
    const file = shmTable();
    await (await open({ file, request, isCreator: true })).close();
    const table = await open({ file, isCreator: true });
    const files = new TableFiles(file);
    await files.locked(1_000, async () => {
      files.retireBefore(Number.POSITIVE_INFINITY);
    });
    await eventually(() => table.set("ann", session("anew")) !== busy);
    expect(table.entrySizeBytes).toBe(256);
    const larger = await open({ file, request: { entryCount: 500 }, isCreator: true });
    expect([larger.capacity, larger.entrySizeBytes]).toEqual([512, 256]);
  });

  test("is created by the next creator if the previous one died halfway", async () => {
    const file = shmTable();
    writeFileSync(`${file}.tmp`, "half a table");
    writeFileSync(`${file}.lock`, "", { mode: 0o660 });
    writeFileSync(`${file}.7`, "no table at all");
    const table = await open({ file, request, isCreator: true });
    expect(table.set("ann", session("x"))).not.toBe(busy);
    expect(readdirSync(dirname(file))).toEqual(expect.arrayContaining(["sessions.8"]));
    expect(readdirSync(dirname(file))).not.toContain("sessions.tmp");
  });

  test("does not overwrite numbered files of other programs, such as logs", async () => {
    const file = shmTable();
    writeFileSync(`${file}.1`, "a line\n".repeat(1_000), { mode: 0o660 });
    await expect(open({ file, request, isCreator: true })).rejects.toThrow(
      "cannot be used as a table",
    );
    expect(readFileSync(`${file}.1`, "utf8")).toContain("a line");
  });

  test("does not block on a pipe at its path", async () => {
    const file = shmTable();
    execFileSync("mkfifo", [`${file}.1`]);
    const reader = open({ file, isReadOnly: true, waitMs: 0 });
    await expect(reader).rejects.toMatchObject({ code: "TABLE_CORRUPT" });
  });

  test("of another release is not replaced by a running process, which would loop forever", async () => {
    const file = shmTable();
    const table = await open({ file, request, isCreator: true });
    const other = readFileSync(`${file}.1`);
    other.writeInt32LE(99, 4);
    writeFileSync(`${file}.2`, other, { mode: 0o660 });
    const files = new TableFiles(file);
    await files.locked(1_000, async () => {
      files.retireBefore(2);
    });
    await expect(tried(table)).rejects.toMatchObject({
      code: "OTHER_LAYOUT",
    });
    expect(readdirSync(dirname(file))).not.toContain("sessions.3");
    const next = await open({ file, request, isCreator: true, isSidecar: true });
    next.set("ann", session("anew"));
    await eventually(() => read(table, "ann") === "anew");
  });

  test("of another release is replaced by a program only when nobody uses it", async () => {
    const file = shmTable();
    const user = await open({ file, request, isCreator: true });
    const other = readFileSync(`${file}.1`);
    other.writeInt32LE(99, 4);
    writeFileSync(`${file}.2`, other, { mode: 0o660 });
    rmSync(`${file}.1`);
    const create = () => open({ file, request, isCreator: true, waitMs: 0 });
    await expect(create()).rejects.toMatchObject({ code: "OTHER_LAYOUT" });
    expect(readFileSync(`${file}.2`).equals(other)).toBe(true);
    await user.close();
    await create();
    expect(readdirSync(dirname(file))).not.toContain("sessions.2");
  });

  test.each([
    ["that is damaged", "no table at all", 0o660, "the file's mark is 1948282734"],
    ["that others may open", "", 0o666, "other users can open it"],
  ])("%s is refused with the cause", async (_, content, mode, words) => {
    const file = shmTable();
    writeFileSync(`${file}.1`, content.padEnd(4_096));
    chmodSync(`${file}.1`, mode);
    await expect(open({ file, waitMs: 20 })).rejects.toMatchObject({
      code: "TABLE_CORRUPT",
      message: expect.stringContaining(words),
    });
  });

  test("is reported as missing and unmapped once removed, and found again once recreated", async () => {
    const file = shmTable();
    const maker = await open({ file, request, isCreator: true });
    const user = await open({ file });
    await maker.remove();
    await expect(tried(user)).rejects.toMatchObject({
      code: "TABLE_MISSING",
      message: expect.stringContaining("there is no table " + file + " any more"),
    });
    expect(readFileSync("/proc/self/maps", "utf8")).not.toContain(file);
    const next = await open({ file, request, isCreator: true });
    next.set("ann", session("anew"));
    await eventually(() => read(user, "ann") === "anew");
    expect(user.refusal).toBeUndefined();
  });

  test("reports the cause when its creator cannot recreate it", async () => {
    const file = shmTable();
    const maker = await open({ file, request, isCreator: true });
    const files = new TableFiles(file);
    await files.locked(1_000, async () => {
      files.retireBefore(2);
    });
    // Nothing can be made under this name.
    mkdirSync(`${file}.tmp`);
    await expect(tried(maker)).rejects.toMatchObject({
      code: "FILE_REFUSED",
      message: expect.stringContaining(`${file}.tmp`),
    });
  });

  test.each([
    ["a folder that is not there", "/none/sessions", "create the folder first"],
    ["a path without a name", "/", "Add the name of the table"],
    ["a folder that is a file", ".1/sessions", "or use another path"],
  ])("in %s is refused with a hint about the fix", async (_, path, words) => {
    const file = shmTable();
    writeFileSync(`${file}.1`, "");
    await expect(open({ file: file + path, request, isCreator: true })).rejects.toMatchObject({
      code: "FILE_REFUSED",
      message: expect.stringContaining(words),
    });
    expect(readdirSync(dirname(file))).toEqual(["sessions.1"]);
  });

  test("is awaited if its folder does not exist yet", async () => {
    const file = `${shmTable()}/web`;
    const waiting = open({ file });
    mkdirSync(dirname(file));
    await open({ file, request, isCreator: true });
    await waiting;
  });

  test("that is opened read-only can be read, and a write throws instead of crashing", async () => {
    const file = shmTable();
    const maker = await open({ file, request, isCreator: true });
    maker.set("ann", session("a"));
    const reader = await open({ file, isReadOnly: true });
    expect(read(reader, "ann")).toBe("a");
    expect(() => reader.set("ann", session("b"))).toThrow("readOnly");
    expect(() => reader.touch("ann", 1, defaultLifetime)).toThrow("readOnly");
  });

  test("has 255 process slots, and fails with NO_SLOT_FREE when all are taken", async () => {
    const file = shmTable();
    const tables = await Promise.all(
      Array.from({ length: 255 }, () => open({ file, request, isCreator: true })),
    );
    await expect(open({ file })).rejects.toMatchObject({
      code: "NO_SLOT_FREE",
      message: expect.stringContaining("255"),
    });
    await tables[7]?.close();
    await open({ file });
  });
});

describe("a session in a shared table", () => {
  const opened = () => open({ file: shmTable(), request, isCreator: true });

  test("expires after its TTL, which a touch extends up to its maximum age", async () => {
    const table = await opened();
    table.set("ann", session("a", { ttlMs: 1_000, maxAgeMs: 5_000 }));
    expect(read(table, "ann")).toBe("a");
    expect(table.readTtlMs).toBeGreaterThan(900);
    expect(table.touch("ann", 60_000, defaultLifetime)).toBe(true);
    read(table, "ann");
    expect(table.readTtlMs).toBeGreaterThan(4_000);
    expect(table.readTtlMs).toBeLessThanOrEqual(5_000);
    table.set("bea", session("b", { ttlMs: 20 }));
    await eventually(() => read(table, "bea") === undefined);
  });

  test("that another program stored without an expiry reports a finite TTL", async () => {
    const table = await opened();
    const endless = { ttlMs: Number.POSITIVE_INFINITY, maxAgeMs: Number.POSITIVE_INFINITY };
    table.set("ann", session("a", endless));
    expect(read(table, "ann")).toBe("a");
    expect(table.readTtlMs).toBe(maxDurationMs);
  });

  test("keeps its hard expiry and its tags when it is rewritten", async () => {
    const table = await opened();
    table.set("ann", session("a", { maxAgeMs: 5_000, tags: ["user-1"] }));
    table.set("ann", session("b"));
    read(table, "ann");
    expect(table.readTtlMs).toBeLessThanOrEqual(5_000);
    table.set("ann", session("c", { keepsTtl: false, keepsHardExpiry: false }));
    read(table, "ann");
    expect(table.readTtlMs).toBeGreaterThan(5_000);
    table.revokeTag("user-1");
    expect(read(table, "ann")).toBeUndefined();
  });

  test("is reported to the removal listener when it expires, even among many", async () => {
    const many = { entryCount: 1_000, entrySizeBytes: 64 };
    const table = await open({ file: shmTable(), request: many, isCreator: true });
    const told = new Set<string>();
    table.setRemovalListener((id) => told.add(id));
    for (let n = 0; n < 900; n += 1) table.set(`id-${String(n)}`, session("", { ttlMs: 1 }));
    await eventually(() => told.size === 900);
  });

  test("is reported with the reason when it is removed", async () => {
    const table = await opened();
    const told: string[] = [];
    table.setRemovalListener((id, reason) => told.push(`${id} ${reason}`));
    table.set("ann", session("a"));
    table.set("ann", session("b"));
    table.delete("ann");
    table.set("bea", session("c", { ttlMs: 1 }));
    // Its maker looks for those whose end has come.
    await eventually(() => told.includes("bea expire"));
    expect(told).toEqual(["ann replace", "ann delete", "bea expire"]);
  });
});
