/** The example in docs/reference/apps.md runs unchanged, except for its port. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { installPacked } from "../support/packed-package.ts";
import { reservePort } from "../support/ports.ts";
import { repository, startFolder } from "../support/running-folder.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { blocksOf } from "../tidy/page-rules.ts";

test("the example in the apps.yaml docs responds as documented", async () => {
  const page = readFileSync(join(repository, "docs/reference/apps.md"), "utf8");
  const port = await reservePort();
  const folder = temporaryFolder();
  const textOf = (wanted: string): string =>
    blocksOf(page).find(({ language }) => language === wanted)?.text ?? "";
  writeFileSync(join(folder, "apps.yaml"), textOf("yaml").replace("8080", String(port)));
  writeFileSync(join(folder, "web.mjs"), textOf("js"));

  installPacked(folder);
  const running = await startFolder(folder, port);
  onTestFinished(() => running.remove());
  const [, said = ""] = /prints `(hello from 8080)`/.exec(page) ?? [];
  const answer = await fetch(`http://127.0.0.1:${String(port)}/`);
  expect(await answer.text()).toBe(said.replace("8080", String(port)));
  expect(running.status().programs.map(({ name }) => name)).toEqual(["web", "web"]);
});
