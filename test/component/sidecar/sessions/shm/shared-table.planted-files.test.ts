import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  truncateSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { dirname } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { reportTable, SharedTable } from "../../../../../sidecar/sessions/shm/index.ts";
import { shmTable } from "../../../../support/shm-folder.ts";
import { isRoot, skipUnless } from "../../../../support/skip-unless.ts";

const request = { entryCount: 100, entrySizeBytes: 256 };
const session = { ttlMs: 60_000, maxAgeMs: 60_000, keepsTtl: false, keepsHardExpiry: false };

/** A table with one session, which nobody has open. */
async function leftTable(file = shmTable()): Promise<string> {
  const table = await SharedTable.open({ file, request, isCreator: true });
  table.set("ann", { ...session, value: Buffer.from("Ann") });
  await table.close();
  return file;
}

async function readIn(file: string, isCreator: boolean): Promise<string> {
  const table = await SharedTable.open({ file, isCreator, waitMs: 50 });
  const found = String(table.get("ann"));
  await table.close();
  return found;
}

const descriptors = (): number => readdirSync("/proc/self/fd").length;

describe("a valid table", () => {
  const planted: Readonly<Record<string, (path: string) => unknown>> = {
    "a folder": (path) => mkdirSync(path),
    "a symlink": (path) => symlinkSync("/etc/passwd", path),
    "a pipe": (path) => execFileSync("mkfifo", ["-m", "660", path]),
    "a socket": (path) =>
      new Promise<void>((resolve) => {
        const server = createServer().listen(path, resolve);
        onTestFinished(() => void server.close());
      }),
  };
  test.each(Object.entries(planted))(
    "is found beside %s with a higher generation number, and no descriptor leaks",
    async (_, plant) => {
      const file = await leftTable();
      await plant(`${file}.9`);
      const before = descriptors();
      expect([await readIn(file, false), await readIn(file, true)]).toEqual(["Ann", "Ann"]);
      expect(descriptors()).toBe(before);
    },
  );
});

test("a symlink in place of the table is reported as such, and is not removed", async () => {
  const file = shmTable();
  symlinkSync("/etc/passwd", `${file}.1`);
  await expect(readIn(file, true)).rejects.toThrow(`${file}.1 is a link, a folder, a socket or`);
  expect(readdirSync(dirname(file))).toEqual(["sessions.1"]);
});

test("a sparse file is not mapped, even if its header is valid", async () => {
  const file = await leftTable();
  const { size } = statSync(`${file}.1`);
  const header = readFileSync(`${file}.1`).subarray(0, 4_096);
  writeFileSync(`${file}.2`, header, { mode: 0o660 });
  truncateSync(`${file}.2`, size);
  expect(await readIn(file, false)).toBe("Ann");
  expect(reportTable(file, Date.now()).generation).toBe(1);
});

test("a pipe in place of the process list is refused, and does not block reportTable", async () => {
  const file = await leftTable();
  unlinkSync(`${file}.live`);
  execFileSync("mkfifo", ["-m", "660", `${file}.live`]);
  await expect(readIn(file, false)).rejects.toThrow(`${file}.live is not a file`);
  expect(() => reportTable(file, Date.now())).not.toThrow();
});

describe("a table in a world-writable folder", () => {
  function everybodys(): string {
    const file = shmTable();
    chmodSync(dirname(file), 0o1777);
    return file;
  }

  test("is accessible only to its owner, not to the group", async () => {
    const file = await leftTable(everybodys());
    for (const name of readdirSync(dirname(file))) {
      expect(statSync(`${dirname(file)}/${name}`).mode & 0o777, name).toBe(0o600);
    }
  });

  skipUnless(isRoot(), "needs root: it gives files to another user")(
    "with files of another user",
    () => {
      test("is not used, even if that user is in the same group", async () => {
        const file = await leftTable(everybodys());
        chownSync(`${file}.1`, 1_002, process.getgid?.() ?? 0);
        chmodSync(`${file}.1`, 0o660);
        await expect(readIn(file, false)).rejects.toThrow("belongs to another user");
      });
    },
  );
});
