/**
 * The files of a dry run are all that a user needs. The user is not root, has an empty folder, and
 * cannot see the checkout.
 */
import { execFileSync } from "node:child_process";
import { chmodSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import manifest from "../../../package.json" with { type: "json" };
import { nodeVersion } from "../../../runtime/process/node-version.ts";
import { checkNpmArchives, releaseFiles } from "../../../tools/release/files.ts";
import { blocksUnder } from "../../chart/helm/page-commands.ts";
import {
  followPage,
  installStep,
  nameOf,
  runIn,
  type Terminal,
} from "../../support/page-reader.ts";
import { eventually } from "../../support/eventually.ts";
import { isRoot, skipUnless } from "../../support/skip-unless.ts";
import { removeNodeFolder, StandaloneNodes } from "../../support/standalone-nodes.ts";
import { makeUsersHome, usersTerminal } from "./users-terminal.ts";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";

const timeout = 600_000;
const library = `$RELEASE/${releaseFiles.spillway}`;
const entries = Object.keys(manifest.exports).map((path) => join("spillway", path));

/** It needs no sidecar. Its argument is the port of a relief node. */
const libraryProgram = `
import { StringValueSchema as Text } from "@bufbuild/protobuf/wkt";
import { Capability, config, Demand, SessionCacheManager } from "spillway";
for (const entry of ${JSON.stringify(entries)}) await import(entry);

config.setNoCAMode();
const contract = { request: Text, response: Text };
const worker = new Capability(contract, ({ value }) => ({ value: value.toUpperCase() }));
const demand = new Demand(contract);
demand.announce();
const { result } = await demand.addWorkItem({ value: "hello" }).outcome;
await Promise.all([worker.close(), demand.close()]);

const tls = { server_cert: "web.pem", server_key: "web.key" };
const relay = { auth_path: "logins", address: "127.0.0.1", port: Number(process.argv[2]), tls };
const table = process.cwd() + "/table";
const sessions = new SessionCacheManager({ table, create: true, waitMs: 60_000 }, relay);
await sessions.set("ann", "signed in");
console.log(process.versions.node, result.value, String(await sessions.get("ann")));
await sessions.close();`;

const reliefProgram = `
const { SessionPressureRelief } = require("spillway/relief");
new SessionPressureRelief(process.argv[2]).run();`;

skipUnless(isRoot(), "needs root, to become another user")("the files of a dry run", () => {
  const machine = mkdtempSync(join(tmpdir(), "sw-release-"));
  const release = join(machine, "release");
  const home = join(machine, "home");
  const clone = join(machine, "spillway.git");
  const terminal = (): Terminal =>
    usersTerminal(home, { RELEASE: release, REPOSITORY: `file://${clone}` });

  beforeAll(() => {
    chmodSync(machine, 0o755);
    execFileSync("npm", ["run", "release", "--", "--dry-run", "--out", release], { cwd: top });
    makeUsersHome(home);
    execFileSync("git", ["clone", "--quiet", "--bare", "--depth=1", `file://${top}`, clone]);
    execFileSync("chown", ["-R", "nobody", clone]);
  }, timeout);

  afterAll(() => rmSync(machine, { recursive: true }));

  test("are read by a user who is not root and has no checkout, and match their checksums", async () => {
    const user = terminal();
    expect(await runIn(user, `id -u; ls -A ${top} 2>/dev/null || true`)).toBe("65534\n");
    const checked = await runIn(user, `cd $RELEASE && sha256sum --check ${releaseFiles.checksums}`);
    expect(checked.match(/: OK$/gm)).toHaveLength(Object.keys(releaseFiles).length - 1);
    checkNpmArchives(release);
  });

  test("install the library with at most 40 packages and 40 MB", { timeout }, async () => {
    const user = terminal();
    await runIn(user, `npm install ${library}`);
    const packages = (await runIn(user, "npm ls --all --parseable")).match(/node_modules.*/g);
    const megabytes = Number.parseInt(await runIn(user, "du -sB1 node_modules"), 10) / 1e6;
    process.stdout.write(`the library: ${packages?.length} packages, ${megabytes.toFixed(1)} MB\n`);
    expect(packages?.length).toBeLessThanOrEqual(40);
    expect(megabytes).toBeLessThanOrEqual(40);
  });

  test("have types that compile without skipLibCheck", { timeout }, async () => {
    const user = terminal();
    const peers = "@types/node@26 @types/express-session @fastify/session fastify @fastify/cookie";
    await runIn(user, `npm install ${library} typescript@5 ${peers}`);
    const imports = entries.map((entry, index) => `export * as entry${index} from "${entry}";`);
    writeFileSync(join(user.folder, "all.mts"), imports.join("\n"));
    await runIn(user, "npx --no -- tsc --noEmit --strict --module nodenext all.mts");
  });

  test.for([
    "docs/start/tutorial-typescript.md",
    "docs/start/tutorial-python.md",
    "docs/clients/sdk.md",
  ])("let the user follow %s", { timeout }, async (path) => {
    const user = terminal();
    await runIn(user, installStep(path));
    await followPage(path, user);
  });

  test.for(["$REPOSITORY", "$RELEASE"] as const)(
    "run the README's program after an install from %s, which has no sources and no tests",
    { timeout },
    async (from) => {
      const user = terminal();
      await runIn(user, installStep("docs/start/tutorial-typescript.md", from));
      const others = "\\( -name '*.ts' ! -name '*.d.ts' -o -name '*.map' -o -name test \\) -print";
      const skipped = "\\( -name examples -o -path '*/spillway*/node_modules' \\) -prune";
      expect(await runIn(user, `find node_modules/spillway* ${skipped} -o ${others}`)).toBe("");

      const page = readFileSync(join(top, "README.md"), "utf8");
      const blocks = blocksOf(page);
      for (const block of blocks.filter(({ language }) => language !== "sh")) {
        writeFileSync(join(user.folder, nameOf(page, block) ?? ""), block.text);
      }
      const up = user.start(blocks.findLast(({ language }) => language === "sh")?.text ?? "");
      onTestFinished(() => void process.kill(-Number(up.pid), "SIGINT"));
      let output = "";
      for (const stream of [up.stdout, up.stderr]) stream.on("data", (data) => (output += data));
      await eventually(() => expect(output).toContain("sent to ann@small.example") ?? true);
      await runIn(user, "npx --no -- spillway init shop && test -f shop/worker.ts");
      await runIn(user, "npm install typescript@5 @types/node@26");
      const strictly = "--noEmit --strict --skipLibCheck --module nodenext --target esnext";
      await runIn(user, `npx --no -- tsc ${strictly} producer.ts worker.ts`);
    },
  );

  test("let the user follow docs/jobs/postgres.md", { timeout }, async () => {
    const user = terminal();
    await runIn(user, installStep("docs/jobs/postgres.md"));
    await followPage("docs/jobs/postgres.md", user, "In a cluster");

    // The page shows two more programs, which it does not run.
    const up = user.start("exec node_modules/.bin/spillway up .");
    onTestFinished(() => void up.kill("SIGINT"));
    let output = "";
    up.stdout.on("data", (data) => (output += data));
    const variable = await eventually(() => /DATABASE_URL='.+'/.exec(output)?.[0]);
    const steps = [
      `python3 -m venv .venv && pip install psycopg==3.3.11 $RELEASE/${releaseFiles.wheel}`,
      "python order.py",
      'psql "$DATABASE_URL" -v ON_ERROR_STOP=1 -f order.sql',
    ];
    for (const step of steps) await runIn(user, `export ${variable}\n${step}`);
    const outbox = () => readFileSync(join(user.folder, "outbox.txt"), "utf8");
    await eventually(() => outbox().includes("cleo@") && outbox().includes("fay@"));
  });

  test("let the user build the image of docs/operations/install.md", { timeout }, async () => {
    const user = terminal();
    const [producer, worker] = blocksOf(readFileSync(join(top, "README.md"), "utf8")).filter(
      ({ language }) => language === "ts",
    );
    writeFileSync(join(user.folder, "producer.ts"), producer?.text ?? "");
    writeFileSync(join(user.folder, "worker.ts"), worker?.text ?? "");
    // No base image can be pulled here, so the steps run in a folder.
    const [dockerfile = ""] = blocksUnder(
      "docs/operations/install.md",
      "Your own programs",
      "dockerfile",
    );
    const steps = [...dockerfile.matchAll(/^(COPY|RUN) (.*)$/gm)].map(([, verb, rest]) =>
      verb === "COPY" ? `(cd .. && cp ${rest}app)` : rest,
    );
    const loads = `node --check worker.ts && node -e 'import("spillway").then((it) => console.log(it.Demand.name))'`;
    const script = [`cp ${library} . && mkdir app && cd app`, ...steps, loads].join(" && ");
    expect(await runIn(user, script)).toMatch(/^Demand$/m);
  });

  test("let the user follow docs/jobs/testing.md", { timeout }, async () => {
    const user = terminal();
    await runIn(user, `npm install ${library} vitest@${manifest.devDependencies.vitest}`);
    await runIn(user, "npm pkg set type=module");
    await runIn(user, `python3 -m venv .venv; pip install pytest $RELEASE/${releaseFiles.wheel}`);
    await followPage("docs/jobs/testing.md", user);
  });

  test("run jobs, sessions and relief nodes on the first release of the Node that they need", {
    timeout,
  }, async () => {
    const user = terminal();
    // The package `node` would fetch this one in a script, which npm may refuse to run.
    const node = `node-linux-${process.arch}@${nodeVersion}.0`;
    await runIn(user, `npm install ${library} express-session; npm install ${node}`);
    const nodes = await StandaloneNodes.create();
    rmSync(nodes.path("node_modules"), { recursive: true });
    symlinkSync(join(user.folder, "node_modules"), nodes.path("node_modules"));
    nodes.runtime = join(user.folder, "node_modules/.bin/node");
    writeFileSync(nodes.path("relief.cjs"), reliefProgram);
    await nodes.startRing(["relief.cjs"]);

    onTestFinished(() => removeNodeFolder(join(user.folder, "table.logins")));
    writeFileSync(join(user.folder, "program.mjs"), libraryProgram);
    for (const name of ["web.pem", "web.key"]) {
      writeFileSync(join(user.folder, name), readFileSync(nodes.path(name)));
    }
    expect(await runIn(user, `node program.mjs ${nodes.ports.get("r1")}`)).toMatch(
      new RegExp(`^${nodeVersion}.0.\\d+ HELLO signed in$`, "m"),
    );
  });
});

test("docs/clients/sdk.md installs the generator that fits our protobuf", () => {
  const generator = "@bufbuild/protoc-gen-es";
  expect(readFileSync(join(top, "docs/clients/sdk.md"), "utf8")).toContain(
    `${generator}@${manifest.devDependencies[generator]}\n`,
  );
});
