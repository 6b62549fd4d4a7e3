/**
 * The two examples of CML's README. producer.txt and provider.txt are word for word as they stand
 * there, and `edits` lists all that is changed before they run.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { makeHosts } from "../support/network-hosts.ts";
import { usersFolder } from "../support/packed-package.ts";
import { reservePort } from "../support/ports.ts";
import { repository } from "../support/running-folder.ts";
import { canMakeNetworkNamespaces, skipUnless } from "../support/skip-unless.ts";

type Edit = readonly [from: string | RegExp, to: string];

const imports = `import { readFileSync } from "node:fs";
import { Capability, CML, Demand } from "spillway";
import * as Messages from "./gen/messages_pb.ts";
`;
const schemas = "request: Messages.MyMessageSchema, response: Messages.MyResponseSchema";

const edits: readonly Edit[] = [
  [/^/, imports],
  [/new Demand<.*>\(\{/, `$& ${schemas},`],
  [/new Capability<.*?>\(/, `$&{ ${schemas} }, `],
  ["224.0.0.1", '"$&"'],
  // A generated type has `$typeName`, which a plain object lacks.
  [/: Messages\.\w+ =/, " ="],
];

const folder = usersFolder(["@types/node"]);
const cli = "node_modules/spillway-cli/dist/cli/main.js";

beforeAll(() => {
  cpSync(join(repository, "test/support/seed-programs"), folder, { recursive: true });
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  execFileSync(process.execPath, [cli, "certs", ".", "--service", "my-service"], { cwd: folder });
});

function writePrograms(...moreEdits: Edit[]): void {
  for (const name of ["producer", "provider"]) {
    let text = readFileSync(join(folder, `${name}.txt`), "utf8");
    for (const [from, to] of [...edits, ...moreEdits]) text = text.replace(from, to);
    writeFileSync(join(folder, `${name}.ts`), text);
  }
}

/** @returns what the program has printed so far. */
function start(program: string, ...args: string[]): () => string {
  const child = spawn(program, args, { cwd: folder });
  const exited = once(child, "exit");
  onTestFinished(async () => {
    child.kill();
    await exited;
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (it) => (output += it));
  return () => output;
}

/** Waits until the producer has printed its job and the provider's result. */
async function printsResult(output: () => string): Promise<void> {
  const printed = /received results.*foo: 'bar'.*retries: 3.*status: 'OK'.*message: 'success'/s;
  await eventually(() => expect(output()).toMatch(printed) ?? true);
}

test("the seed programs pass type checking", () => {
  writePrograms();
  const tsc = join(repository, "node_modules/@typescript/native/bin/tsc");
  const options = "--noEmit --strict --skipLibCheck --allowImportingTsExtensions --types node";
  const args = [tsc, ...options.split(" "), "--module", "nodenext", "producer.ts", "provider.ts"];
  execFileSync(process.execPath, args, { cwd: folder, stdio: "inherit" });
});

skipUnless(canMakeNetworkNamespaces(), "needs root and `ip netns`: it makes network namespaces")(
  "the seed programs, in three processes on two hosts",
  () => {
    /** @returns for each process, whether it has warned that certificates are not checked. */
    async function run(): Promise<boolean[]> {
      const [a = "", b = ""] = makeHosts(2);
      const startOn = (host: string, file: string) =>
        start("ip", "netns", "exec", host, process.execPath, file);
      const producers = [startOn(a, "producer.ts"), startOn(b, "producer.ts")];
      const provider = startOn(a, "provider.ts");
      for (const producer of producers) await printsResult(producer);
      return [...producers, provider].map((output) => output().includes("NO_CA_MODE"));
    }

    test("run unchanged: setNoCAMode takes precedence, and each process warns", async () => {
      writePrograms();
      expect(await run()).toEqual([true, true, true]);
    });

    test("run without setNoCAMode, with one service certificate", async () => {
      writePrograms(["CML.Config.setNoCAMode()", ""]);
      expect(await run()).toEqual([false, false, false]);
    });
  },
);

test("run on loopback, with their own multicast port", async () => {
  const options = `{ port: ${await reservePort()}, interfaces: ["127.0.0.1"] }`;
  writePrograms(['"224.0.0.1"', `"239.255.77.79", ${options}`]);
  start(process.execPath, "provider.ts");
  await printsResult(start(process.execPath, "producer.ts"));
});

test("run through sidecars, with one extra line", async () => {
  writePrograms([imports, '$&CML.Config.useSidecar(process.env.SPILLWAY_SOCKET ?? "");']);
  await printsResult(start(process.execPath, cli, "up", "."));
});
