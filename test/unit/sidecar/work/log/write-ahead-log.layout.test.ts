import { expect, test } from "vitest";
import { silentLogger } from "../../../../../runtime/index.ts";
import { WriteAheadLog } from "../../../../../sidecar/work/log/write-ahead-log.ts";
import { goldenBytes } from "../../../../support/golden-bytes.ts";
import { diskWith, FakeFileSystem, folder } from "./fake-file-system.ts";

const name = "queues.00000001";
const startMs = 1_700_000_000_000;
const item = (key: string, bytes?: number[]) => ({ key, bytes: bytes && Buffer.from(bytes) });

test("a segment is written as the committed bytes", async () => {
  const fs = new FakeFileSystem();
  const log = new WriteAheadLog(folder, silentLogger, undefined, fs);
  const snapshot = [item("a", [2, 3]), item("é", [0, 255, 4])];
  await log.write("mails", { items: [item("old", [1])], isSnapshot: false }, startMs);
  await log.write("mails", { items: snapshot, isSnapshot: true }, startMs + 1);
  await log.write("mails", { items: [item("a"), item("b", [])], isSnapshot: false }, startMs + 2);
  await log.commit("größe/1", { items: [item("a", [5])], isSnapshot: false }, startMs + 3);
  await log.close();
  expect(fs.readdirSync()).toEqual([name, "queues.lengths"]);
  expect(fs.readFileSync(name)).toEqual(goldenBytes("log-segment"));
});

test("a segment is read from the committed bytes", () => {
  const fs = new FakeFileSystem(diskWith([[name, goldenBytes("log-segment")]]));
  const log = new WriteAheadLog(folder, silentLogger, undefined, fs);
  expect([...log.list("mails")]).toEqual([
    { ...item("é", [0, 255, 4]), writtenAtMs: startMs + 1 },
    { ...item("b", []), writtenAtMs: startMs + 2 },
  ]);
  expect([...log.list("größe/1")]).toEqual([{ ...item("a", [5]), writtenAtMs: startMs + 3 }]);
});
