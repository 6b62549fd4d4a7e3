import { closeSync, copyFileSync, openSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { SupervisedProcess } from "../../../../../cli/up/supervise/supervised-process.ts";
import { eventually } from "../../../../support/eventually.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

test("an executable that is still being written starts when it is complete", async () => {
  const folder = temporaryFolder();
  const file = join(folder, "echo");
  copyFileSync("/bin/echo", file);
  const compiler = openSync(file, "r+");
  const lines: string[] = [];
  const program = new SupervisedProcess(
    { command: [file, "runs"], folder, environment: {}, holdsPipe: false, restart: "on-failure" },
    { onStarted: () => {}, onEnded: () => {}, onLine: (_, line) => lines.push(line) },
  );
  onTestFinished(() => program.stop(0));
  program.start();
  expect(program.lastEnd).toContain("ETXTBSY");
  closeSync(compiler);
  await eventually(() => lines.includes("runs"));
});
