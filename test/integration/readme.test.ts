/** The packed package: the README's programs run with it as they stand there, beside sidecars. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { eventually } from "../support/eventually.ts";
import { usersFolder } from "../support/packed-package.ts";
import { nameOf } from "../support/page-reader.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { UpProcess } from "../support/up-process.ts";
import { blocksOf } from "../tidy/page-rules.ts";
import { top } from "../tidy/tree.ts";

const cwd = usersFolder();

test("the README's producer gets its result from the README's worker", async () => {
  const page = readFileSync(join(top, "README.md"), "utf8");
  const folder = join(cwd, "mails");
  mkdirSync(folder);
  for (const block of blocksOf(page).filter(({ language }) => language !== "sh")) {
    const name = nameOf(page, block) ?? expect.fail(`line ${block.line} is no file that runs`);
    writeFileSync(join(folder, name), block.text);
  }
  const apps = ["producer", "worker"].map((name) => {
    return { name, labels: { app: name }, command: ["node", `${name}.ts`] };
  });
  writeFileSync(join(folder, "apps.yaml"), stringify({ apps }));
  writeFileSync(join(folder, "package.json"), JSON.stringify({ type: "module" }));

  const sidecar = [process.execPath, join(top, "dist/sidecar/main.js")];
  const up = new UpProcess({ folder, runtimeFolder: temporaryFolder(), sidecar });
  await eventually(() => expect(up.stdout).toMatch(/producer-0 .*sent to ann@example.com/) ?? true);
  up.child.kill("SIGTERM");
  expect(await up.ended).toBe(0);
});
