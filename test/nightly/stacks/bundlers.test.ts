import { copyFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startMailQueue, writeFiles } from "../../support/mail-queue.ts";
import { packedArchive } from "../../support/packed-package.ts";
import { repository } from "../../support/running-folder.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { application, commandOfPage, filesOfPage } from "./application.ts";

const worker = `
import { createServer } from "node:http";
import { Capability } from "spillway";
new Capability("mails", ({ to }) => "sent to " + to);
createServer((_, response) => response.end()).listen(process.env.PORT, "127.0.0.1");`;

const sessions = `
import { SessionCacheManager } from "spillway";
const sessions = new SessionCacheManager({ table: process.env.TABLE, create: true });
sessions.set("ann", "signed in").then(() => "saved", String).then(console.log).then(() => sessions.close());`;

const { folder, run } = application(
  ["esbuild@0.28.2", "webpack@5.114.5", "webpack-cli@8.0.0", "bun@1.5.0", "pnpm@12.31.0"],
  {
    ...filesOfPage("producer.mjs"),
    // The commands of these packages are placeholders until their scripts have run.
    "package.json": JSON.stringify({ allowScripts: { bun: true, pnpm: true } }),
    "worker.mjs": worker,
    "sessions.mjs": sessions,
  },
);

const esbuild = commandOfPage("esbuild producer.mjs");
const newTable = () => ({ TABLE: join(temporaryFolder(), "table") });

test.for([
  [esbuild, "node"],
  [`${esbuild.replace(".cjs", ".mjs")} --format=esm`, "node"],
  ["webpack ./producer.mjs --target node --mode production", "node"],
  ["bun build producer.mjs --target=node --outfile=dist/producer.mjs", "node"],
  ["bun build producer.mjs --target=bun --outfile=dist/producer.mjs", "bun"],
] as const)("%s makes one small file that %s runs alone", async ([command, runtime]) => {
  async function bundle(program: string): Promise<string> {
    const output = await run(`rm -rf dist; ${command.replaceAll("producer", program)}`);
    expect(output).not.toMatch(/warn/i);
    const [name = "", ...others] = readdirSync(join(folder, "dist"));
    expect(others).toEqual([]);
    const file = join(temporaryFolder(), name);
    copyFileSync(join(folder, "dist", name), file);
    return file;
  }
  const producer = await bundle("producer");
  process.stdout.write(`${command}: ${statSync(producer).size} bytes\n`);
  expect(statSync(producer).size).toBeLessThan(1_000_000);
  const executable = runtime === "node" ? runtime : join(folder, "node_modules/.bin", runtime);
  const { socketPath } = await startMailQueue(temporaryFolder(), [
    executable,
    await bundle("worker"),
  ]);
  expect(await run(`${runtime} ${producer}`, { SPILLWAY_SOCKET: socketPath })).toBe(
    "sent to ann\n",
  );
  const refusal = await run(`${runtime} ${await bundle("sessions")}`, newTable());
  expect(refusal).toContain('Keep the package "spillway" external');
});

test("a bundle has sessions with the command of the page", async () => {
  await run(commandOfPage("esbuild sessions.mjs"));
  expect(await run("node dist/sessions.cjs", newTable())).toBe("saved\n");
});

test("pnpm adds both packages, and their native parts work", async () => {
  const project = temporaryFolder();
  writeFiles(project, { "package.json": "{}", "sessions.mjs": sessions, "worker.mjs": worker });
  writeFiles(project, filesOfPage("producer.mjs"));
  const inProject = (commands: string, variables?: NodeJS.ProcessEnv) =>
    run(`cd ${project}; ${commands}`, variables);
  await inProject(`pnpm add ${packedArchive("spillway")} ${packedArchive("spillway-cli")}`);
  expect(await inProject("node sessions.mjs", newTable())).toBe("saved\n");
  const lmdb = `cd -P node_modules/spillway; node --eval 'import("lmdb")'`;
  await inProject(lmdb);
  // The command compiles the example's .proto files with buf.
  const contract = await inProject(`pnpm exec spillway contract ${repository}/examples/thumbnails`);
  expect(contract).toContain("ConfigMap");
  const { socketPath } = await startMailQueue(project, ["node", "worker.mjs"]);
  expect(await inProject("node producer.mjs", { SPILLWAY_SOCKET: socketPath })).toBe(
    "sent to ann\n",
  );
});
