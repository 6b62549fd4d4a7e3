/** A replica whose log has lost synced changes must not pass for a complete one. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { silentLogger } from "../../../../../runtime/index.ts";
import { WriteAheadLog } from "../../../../../sidecar/work/log/write-ahead-log.ts";
import { diskWith, FakeFileSystem, folder } from "./fake-file-system.ts";

/** The log leaves 64 MiB free. The rest gives segments of 128 bytes, which hold a few frames. */
const volumeBytes = 64 * 1_048_576 + 1_024;

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] }));
afterEach(() => void vi.useRealTimers());

function open(fs: FakeFileSystem): WriteAheadLog {
  return new WriteAheadLog(folder, silentLogger, volumeBytes, fs);
}

function commit(log: WriteAheadLog, key: string): Promise<void> {
  return log.commit("mails", { jobs: [{ key, bytes: Buffer.from(key) }], isSnapshot: false }, 0);
}

/** The disk with other contents of one file, or without it. */
function changed(fs: FakeFileSystem, name: string, contents: Buffer | undefined) {
  const others = fs.readdirSync().filter((it) => it !== name);
  const files = others.map((it) => [it, fs.readFileSync(it)] as const);
  return diskWith(contents === undefined ? files : [...files, [name, contents]]);
}

test.each(["closed", "killed a second after its last write"])(
  "every changed byte, cut and missing segment is found in a log that was %s",
  async (how) => {
    const fs = new FakeFileSystem();
    const log = open(fs);
    for (const key of "abcdef") await commit(log, key);
    if (how === "closed") await log.close();
    else vi.advanceTimersByTime(1_000);
    await fs.idle();
    const segments = fs.readdirSync().filter((it) => /\d$/.test(it));
    expect(segments).toHaveLength(2);
    expect(open(new FakeFileSystem(fs.state)).isDamaged).toBe(false);
    for (const name of segments) {
      const whole = fs.readFileSync(name);
      const damaged = [...whole].flatMap((byte, at) => [
        Buffer.from(whole).fill(byte ^ 0x40, at, at + 1),
        whole.subarray(0, at),
      ]);
      const unnoticed = [...damaged, undefined].filter(
        (it) => !open(new FakeFileSystem(changed(fs, name, it))).isDamaged,
      );
      expect(unnoticed).toEqual([]);
    }
  },
);

test("damage that only compaction has seen is still known after a restart", async () => {
  const fs = new FakeFileSystem();
  const log = open(fs);
  const first = "queues.00000001";
  for (const key of "abbbb") await commit(log, key);
  fs.state = changed(fs, first, Buffer.from(fs.readFileSync(first)).fill(0, 20, 31));
  while (fs.readdirSync().includes(first)) await commit(log, "b");
  await log.close();
  const next = open(fs);
  expect([...next.list("mails")].map(({ key }) => key)).toEqual(["b"]);
  expect(next.isDamaged).toBe(true);
});
