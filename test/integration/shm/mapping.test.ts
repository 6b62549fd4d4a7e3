/** Checks how a table is mapped into a process, as the operating system reports it. */
import { readFileSync } from "node:fs";
import { Worker } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { SharedTable } from "../../../sidecar/sessions/shm/index.ts";
import { shmTable } from "../../support/shm-folder.ts";

const room = new URL("../../../sidecar/sessions/shm/index.ts", import.meta.url).href;
const request = { entryCount: 100, entrySizeBytes: 256 };

/** @returns the rights of each mapping of a table, such as `rw-s`. */
function mapped(file: string): string[] {
  const lines = readFileSync("/proc/self/maps", "utf8").split("\n");
  return lines.filter((line) => line.includes(file)).map((line) => line.split(" ")[1] ?? "");
}

test.each(["", "process.exit()", "throw new Error('a bug')"])(
  "a worker thread that exits leaves no mapping behind: %s",
  async (end) => {
    const file = shmTable();
    const table = await SharedTable.open({ file, request, isCreator: true });
    onTestFinished(() => table.close());
    const program = `import(${JSON.stringify(room)}).then(async ({ SharedTable }) => {
      await SharedTable.open({ file: ${JSON.stringify(file)} });
      require("node:worker_threads").parentPort.postMessage("open");
      ${end}
    })`;
    const thread = new Worker(program, { eval: true });
    thread.on("error", () => undefined);
    const told: unknown[] = [];
    thread.on("message", (text) => told.push(text));
    await new Promise((resolve) => thread.once("exit", resolve));
    expect(told).toEqual(["open"]);
    expect(mapped(file)).toEqual(["rw-s"]);
  },
);

test("a read-only table is mapped without write permission", async () => {
  const file = shmTable();
  await (await SharedTable.open({ file, request, isCreator: true })).close();
  const reader = await SharedTable.open({ file, isReadOnly: true });
  expect(mapped(file)).toEqual(["r--s"]);
  await reader.close();
  expect(mapped(file)).toEqual([]);
});

test("a large table is mapped at a huge-page boundary", async () => {
  const file = shmTable();
  const large = { entryCount: 20_000, entrySizeBytes: 320 };
  const table = await SharedTable.open({ file, request: large, isCreator: true });
  onTestFinished(() => table.close());
  const lines = readFileSync("/proc/self/maps", "utf8").split("\n");
  const begin = lines.find((line) => line.includes(file))?.split("-")[0];
  expect(Number.parseInt(begin ?? "1", 16) % 2_097_152).toBe(0);
});
