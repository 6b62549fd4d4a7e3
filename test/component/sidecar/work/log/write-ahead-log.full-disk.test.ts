import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

/** Writes more than the disk takes, with a job that becomes shorter, and then a little. */
const program = `
const { WriteAheadLog } = await import(process.argv[1]);
const log = new WriteAheadLog(process.argv[2], { warn() {}, error() {} });
const write = (jobs, isWhole = false) =>
  log.write("thumbs", { jobs, isWhole }, 0).then(() => "kept", ({ message }) => message);
const [a, large] = [{ key: "a", bytes: Buffer.alloc(9_000) }, Buffer.alloc(4_000_000)];
const short = { key: "a", bytes: Buffer.from("short") };
const told = [await write([a])];
told.push(await write([short, { key: "b", bytes: large }]));
told.push(await write([{ key: "b", bytes: large }], true));
told.push(await write([short]));
const again = new WriteAheadLog(process.argv[2], { warn() {}, error() {} });
for (const { key, bytes } of again.list("thumbs")) told.push(key + "=" + bytes);
await log.close();
console.log(JSON.stringify(told));
`;

test("a full disk does not crash the process or lose earlier writes", () => {
  const source = join(import.meta.dirname, "../../../../../sidecar/work/log/write-ahead-log.ts");
  const node = [process.execPath, "--input-type=module", "-e", program, source, temporaryFolder()];
  const limited = ["-c", 'ulimit -f 2000 && exec "$@"', "sh", ...node];
  const printed = execFileSync("sh", limited, { encoding: "utf8" });
  const reason = expect.stringMatching(/EFBIG|ENOSPC/);
  expect(JSON.parse(printed)).toEqual(["kept", reason, reason, "kept", "a=short"]);
});
