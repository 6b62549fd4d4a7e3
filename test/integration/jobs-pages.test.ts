/**
 * The programs of docs/jobs/steps.md and docs/jobs/kinds.md, in both languages, beside real
 * sidecars.
 */
import { execFile, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startSidecars } from "../bench/sidecars.ts";
import { nameOf } from "../support/page-reader.ts";
import { hasPython, needsPython, pythonPath } from "../support/python.ts";
import { skipUnless } from "../support/skip-unless.ts";
import { socketCall } from "../support/socket-client.ts";
import { blocksOf } from "../tidy/page-rules.ts";
import { top } from "../tidy/tree.ts";

const pages = ["steps", "kinds"].map((it) => readFileSync(join(top, `docs/jobs/${it}.md`), "utf8"));
const blocks = pages.flatMap((page) =>
  blocksOf(page).map((it) => ({ ...it, name: nameOf(page, it) })),
);
const printed = blocks.filter(({ language }) => language === "text").map(({ text }) => text);
const workers = ["trials", "imports", "albums", "photos"];
const producers = ["upload", "admin"];

const manifests = [...workers, "scans"].flatMap((name) =>
  ["Demand", "Capability"].map((kind) => ({
    ...{ apiVersion: "spillway.dev/v1alpha1", kind, metadata: { name } },
    spec: {
      contract: { json: name },
      selector: { matchLabels: { app: "app" } },
      ...(kind === "Capability" && { concurrency: 16 }),
    },
  })),
);

test("each program of the pages is run here", () => {
  const names = blocks.filter(({ language }) => language !== "text").map(({ name }) => name);
  const wanted = [...workers, ...producers].flatMap((it) => [`${it}.ts`, `${it}.py`]);
  expect(names).toEqual(wanted);
});

const languages = [
  { ending: "ts", isAvailable: true, program: () => process.execPath },
  { ending: "py", isAvailable: hasPython(), program: pythonPath },
];

for (const { ending, isAvailable, program } of languages) {
  skipUnless(isAvailable, needsPython)(`the programs *.${ending}`, () => {
    const stack = new AsyncDisposableStack();
    const options = { cwd: "", env: { SPILLWAY_SOCKET: "" } };

    beforeAll(async () => {
      // Within the repository, a program can import the package by its name.
      mkdirSync(join(top, "tmp"), { recursive: true });
      options.cwd = mkdtempSync(join(top, "tmp/pages-"));
      stack.defer(() => rmSync(options.cwd, { recursive: true }));
      for (const { name, text } of blocks) if (name) writeFileSync(join(options.cwd, name), text);
      const plan = { programs: ["app"], manifests };
      const sidecars = await startSidecars(
        (it, args) => spawn(it, args, { stdio: "ignore" }),
        plan,
      );
      stack.defer(() => sidecars.close());
      options.env.SPILLWAY_SOCKET = sidecars.socketPaths[0] ?? "";
      for (const name of workers) {
        const worker = spawn(program(), [`${name}.${ending}`], { ...options, stdio: "ignore" });
        stack.defer(() => void worker.kill("SIGKILL"));
      }
    });
    afterAll(() => stack.disposeAsync());

    const run = async (name: string) =>
      (await promisify(execFile)(program(), [`${name}.${ending}`], options)).stdout.trimEnd();

    test.each([
      ["trials", { email: "ann@example.com", trialMs: 200 }, "charged ann@example.com"],
      ["imports", { rows: 3_000 }, "imported 3000 rows"],
      ["albums", { photos: 1_200 }, "1199 scanned, 1 failed"],
    ])("do a job of %s", async (demand, request, result) => {
      const { text } = await socketCall(options.env.SPILLWAY_SOCKET, {
        method: "POST",
        path: `/v1/demands/${demand}/items`,
        headers: { "content-type": "application/json", prefer: "wait=60" },
        body: JSON.stringify(request),
      });
      expect(JSON.parse(text).outcome).toEqual({ run: 1, result });
    });

    test("print what the page shows", async () => {
      expect([await run("upload"), await run("admin")]).toEqual(printed);
    });
  });
}
