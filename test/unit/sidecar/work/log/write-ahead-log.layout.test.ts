import { expect, test } from "vitest";
import { silentLogger } from "../../../../../runtime/index.ts";
import { WriteAheadLog } from "../../../../../sidecar/work/log/write-ahead-log.ts";
import { goldenBytes } from "../../../../support/golden-bytes.ts";
import { diskWith, FakeFileSystem, folder } from "./fake-file-system.ts";

const name = "queues.00000001";
const startMs = 1_700_000_000_000;
const job = (key: string, bytes?: number[]) => ({ key, bytes: bytes && Buffer.from(bytes) });

test("a segment is written as the committed bytes", async () => {
  const fs = new FakeFileSystem();
  const log = new WriteAheadLog(folder, silentLogger, undefined, fs);
  const snapshot = [job("a", [2, 3]), job("é", [0, 255, 4])];
  await log.write("mails", { jobs: [job("old", [1])], isSnapshot: false }, startMs);
  await log.write("mails", { jobs: snapshot, isSnapshot: true }, startMs + 1);
  await log.write("mails", { jobs: [job("a"), job("b", [])], isSnapshot: false }, startMs + 2);
  await log.commit("größe/1", { jobs: [job("a", [5])], isSnapshot: false }, startMs + 3);
  await log.close();
  expect(fs.readdirSync()).toEqual([name, "queues.lengths"]);
  expect(fs.readFileSync(name)).toEqual(goldenBytes("log-segment"));
});

test("a segment is read from the committed bytes", () => {
  const fs = new FakeFileSystem(diskWith([[name, goldenBytes("log-segment")]]));
  const log = new WriteAheadLog(folder, silentLogger, undefined, fs);
  expect([...log.list("mails")]).toEqual([
    { ...job("é", [0, 255, 4]), writtenAtMs: startMs + 1 },
    { ...job("b", []), writtenAtMs: startMs + 2 },
  ]);
  expect([...log.list("größe/1")]).toEqual([{ ...job("a", [5]), writtenAtMs: startMs + 3 }]);
});
