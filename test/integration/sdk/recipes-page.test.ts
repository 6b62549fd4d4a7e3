/** The files of three guides in docs/jobs, with the checks in recipes/. */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { usersFolder } from "../../support/packed-package.ts";
import { runIn, writePageFiles } from "../../support/page-files.ts";
import { hasPython, needsPython, pythonPath } from "../../support/python.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { top } from "../../tidy/tree.ts";

const folder = usersFolder(["@types/node"]);

beforeAll(() => {
  for (const page of ["recipes", "tenants", "providers"]) {
    writePageFiles(readFileSync(join(top, `docs/jobs/${page}.md`), "utf8"), folder);
  }
  cpSync(join(import.meta.dirname, "recipes"), folder, { recursive: true });
});

test("the recipes in TypeScript compile, and do what the page says", async () => {
  const tsc = join(top, "node_modules/@typescript/native/bin/tsc");
  await runIn(
    folder,
    `node ${tsc} --noEmit --strict --skipLibCheck --module nodenext --types node *.ts`,
  );
  expect(await runIn(folder, "node --test checks.mjs")).toMatch(/pass 5\b/);
});

test("the recipes for tenants in TypeScript do what the guide says", async () => {
  expect(await runIn(folder, "node --test tenant-checks.mjs webhook-checks.mjs")).toMatch(
    /pass 6\b/,
  );
});

test("the guide to a shared provider in TypeScript does what it says", async () => {
  expect(await runIn(folder, "node --test provider-checks.mjs")).toMatch(/pass 3\b/);
});

skipUnless(hasPython(), needsPython)("Python", () => {
  test("the guide to a shared provider does what it says", async () => {
    expect(
      await runIn(
        folder,
        `${pythonPath()} -m pytest -p spillway._pytest_plugin provider_checks.py`,
      ),
    ).toContain("2 passed");
  });

  test("the recipes do what the page says", async () => {
    expect(
      await runIn(folder, `${pythonPath()} -m pytest -p spillway._pytest_plugin checks.py`),
    ).toContain("5 passed");
  });

  test("the recipes for tenants do what the guide says", async () => {
    expect(
      await runIn(folder, `${pythonPath()} -m pytest -p spillway._pytest_plugin tenant_checks.py`),
    ).toContain("5 passed");
  });
});
