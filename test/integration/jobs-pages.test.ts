/** The programs of the guides to jobs, in both languages, beside real sidecars. */
import { execFile, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { Capability } from "../../clients/typescript/work/capability.ts";
import { startSidecars } from "../bench/sidecars.ts";
import { nameOf } from "../support/page-reader.ts";
import { hasPython, needsPython, pythonPath } from "../support/python.ts";
import { sidecarHost } from "../support/sdk-host.ts";
import { skipUnless } from "../support/skip-unless.ts";
import { socketCall } from "../support/socket-client.ts";
import { blocksOf } from "../tidy/page-rules.ts";
import { top } from "../tidy/tree.ts";

const guides = "overview adding workers failures schedules tenants keys-and-limits kinds steps";
const blocks = guides.split(" ").flatMap((guide) => {
  const page = readFileSync(join(top, `docs/jobs/${guide}.md`), "utf8");
  return blocksOf(page).map((it) => ({ ...it, name: nameOf(page, it) ?? "" }));
});
const typescript = blocks.filter(({ language }) => language === "ts");

/** An example is a block of TypeScript, one of Python, and what both print, if anything. */
const examples = typescript.map((ts) => {
  const [py, next] = blocks.slice(blocks.indexOf(ts) + 1);
  const printed = next?.language === "text" ? next.text : "";
  return { ts, py, printed, isWorker: ts.text.includes("new Capability") };
});

const shownManifests = blocks
  .filter(({ language }) => language === "yaml")
  .flatMap(({ text }) => parseAllDocuments(text).map((it) => it.toJS()));
const queues = typescript.flatMap(({ text }) =>
  [...text.matchAll(/new (?:Demand|Capability)\b[^"]*"(\w+)"/g)].map(([, name = ""]) => name),
);

/** The manifests that the guides show, and plain ones for the rest. All select one sidecar. */
const manifests = [...new Set(queues)].flatMap((name) =>
  ["Demand", "Capability"].map((kind) => ({
    ...{ apiVersion: "spillway.dev/v1alpha1", kind, metadata: { name } },
    spec: {
      contract: { json: name },
      ...(kind === "Capability" ? { concurrency: 16 } : { store: "Memory" }),
      ...shownManifests.find((it) => it.kind === kind && it.metadata.name === name)?.spec,
      selector: { matchLabels: { app: "app" } },
    },
  })),
);

// Within the repository, a program can import the package by its name.
mkdirSync(join(top, "tmp"), { recursive: true });
const folder = mkdtempSync(join(top, "tmp/pages-"));
beforeAll(() => {
  for (const { name, text } of blocks) if (name !== "") writeFileSync(join(folder, name), text);
});
afterAll(() => rmSync(folder, { recursive: true }));

test("each example is shown in both languages, under a name of its own", () => {
  const names = blocks.map(({ name }) => name).filter((name) => /\.(ts|py)$/.test(name));
  expect(names).toEqual(examples.flatMap(({ ts, py }) => [ts.name, py?.name]));
  expect(new Set(names).size).toBe(names.length);
});

test("the examples in TypeScript have no type errors", async () => {
  const flags = "--ignoreConfig --noEmit --strict --module nodenext --types node --skipLibCheck";
  const args = [...flags.split(" "), "--allowImportingTsExtensions"];
  const files = typescript.map(({ name }) => join(folder, name));
  const tsc = join(top, "node_modules/@typescript/native/bin/tsc");
  const checked = promisify(execFile)(process.execPath, [tsc, ...args, ...files], { cwd: top });
  expect((await checked.catch((error) => error)).stdout).toBe("");
});

function startSidecar() {
  const plan = { programs: ["app"], manifests };
  return startSidecars((it, args) => spawn(it, args, { stdio: "ignore" }), plan);
}

/** The recipients of the mails that a new worker starts before it has finished any. */
async function firstRecipients(socketPath: string, concurrency: number): Promise<string[]> {
  const recipients: string[] = [];
  const full = Promise.withResolvers<string[]>();
  const send = async ({ to }: { to: string }): Promise<void> => {
    if (recipients.push(to) === concurrency) full.resolve([...recipients]);
    await full.promise;
  };
  const host = sidecarHost(socketPath);
  const worker = host.run(() => new Capability({ json: "mails", concurrency }, send));
  return full.promise.finally(() => worker.close());
}

const languages = [
  { ending: "ts", isAvailable: true, program: () => process.execPath },
  { ending: "py", isAvailable: hasPython(), program: pythonPath },
] as const;

for (const { ending, isAvailable, program } of languages) {
  skipUnless(isAvailable, needsPython)(`the programs *.${ending}`, () => {
    const stack = new AsyncDisposableStack();
    const options = { cwd: folder, env: { SPILLWAY_SOCKET: "" } };
    const programs = examples.map((it) => ({ ...it, name: it[ending]?.name ?? "" }));

    beforeAll(async () => {
      const sidecars = await startSidecar();
      stack.defer(() => sidecars.close());
      options.env.SPILLWAY_SOCKET = sidecars.socketPaths[0] ?? "";
      for (const { name } of programs.filter(({ isWorker }) => isWorker)) {
        const worker = spawn(program(), [name], { ...options, stdio: "ignore" });
        stack.defer(() => void worker.kill("SIGKILL"));
      }
    });
    afterAll(() => stack.disposeAsync());

    async function post(path: string, body: unknown, waitSeconds = 0) {
      const { text } = await socketCall(options.env.SPILLWAY_SOCKET, {
        method: "POST",
        path: `/v1/demands/${path}`,
        headers: { "content-type": "application/json", prefer: `wait=${waitSeconds}` },
        body: JSON.stringify(body),
      });
      return JSON.parse(text);
    }

    test.each([
      ["reports", { pages: 3 }, "rendered 3 pages"],
      ["invoices", { order: 7 }, "invoice-7.pdf"],
      ["cleanups", { olderThanDays: 30 }, expect.stringMatching(/before \d{4}-\d\d-\d\d$/)],
      ["trials", { email: "ann@example.com", trialMs: 200 }, "charged ann@example.com"],
      ["imports", { rows: 3_000 }, "imported 3000 rows"],
      ["albums", { photos: 1_200 }, "1199 scanned, 1 failed"],
    ])("do a job of %s", async (demand, request, result) => {
      expect((await post(`${demand}/jobs`, request, 60)).outcome).toEqual({ run: 1, result });
    });

    test.each([
      { file: "in-order.ts", slots: 2, last: "bob@example.com" },
      { file: "urgent.ts", slots: 1, last: "bob@example.com" },
      { file: "fair.ts", slots: 2, last: "ann@small.example" },
    ])("let the last job of $file overtake earlier ones", async ({ file, slots, last }) => {
      // This sidecar has no worker until all jobs wait.
      const sidecars = await startSidecar();
      onTestFinished(() => sidecars.close());
      const [socketPath = ""] = sidecars.socketPaths;
      const { name } = programs.find(({ ts }) => ts.name === file) ?? expect.fail(file);
      const env = { SPILLWAY_SOCKET: socketPath };
      await promisify(execFile)(program(), [name], { ...options, env });
      expect(await firstRecipients(socketPath, slots)).toContain(last);
    });

    // They run in the order of the guides, because some look at the jobs of earlier ones.
    test.for(programs.filter(({ isWorker }) => !isWorker))(
      "print what the guide shows for $name",
      async ({ name, printed }) => {
        const { stdout } = await promisify(execFile)(program(), [name], options);
        expect(stdout.trimEnd()).toBe(printed);
      },
    );
  });
}
