/** The pages for newcomers, followed in an empty folder with the packed packages. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { packedArchive } from "../../support/packed-package.ts";
import { followPage, installStep, ownTerminal, runIn } from "../../support/page-reader.ts";
import { hasPython, needsPython } from "../../support/python.ts";
import { top } from "../../tidy/tree.ts";

/** @returns a page's own step. The Python client's sources take the place of its wheel. */
function installFromCheckout(path: string): string {
  const step = installStep(path).replace(/\$RELEASE\/\S+\.whl/, join(top, "clients/python"));
  return `RELEASE=${dirname(packedArchive("spillway"))}\n${step}`;
}

test.for(["docs/tutorial-typescript.md", "docs/tutorial-python.md", "docs/sdk.md"])(
  "the examples in %s work as shown",
  { timeout: 600_000 },
  async (path, { skip }) => {
    skip(path === "docs/tutorial-python.md" && !hasPython(), needsPython);
    const terminal = ownTerminal();
    await runIn(terminal, installFromCheckout(path));
    await followPage(path, terminal);
  },
);

test("docs/sdk.md installs the generator that fits our protobuf", () => {
  const generator = "@bufbuild/protoc-gen-es";
  const { devDependencies } = JSON.parse(readFileSync(join(top, "package.json"), "utf8"));
  expect(readFileSync(join(top, "docs/sdk.md"), "utf8")).toContain(
    `${generator}@${devDependencies[generator]}\n`,
  );
});
