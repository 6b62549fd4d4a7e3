/** With a sidecar, the SDK does not load the modules of the node, the server or the logger. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { repository } from "../../support/running-folder.ts";

/** Runs a program. @returns the addresses that it has loaded, and the sources of their code. */
function sourcesOf(code: string): string[] {
  const program = `
import { registerHooks } from "node:module";
const urls = [];
registerHooks({ load: (url, context, next) => (urls.push(url), next(url, context)) });
${code}
console.log(JSON.stringify(urls));
`;
  const args = ["--input-type=module", "--eval", program];
  const output = execFileSync(process.execPath, args, { cwd: repository, encoding: "utf8" });
  const urls = JSON.parse(output) as string[];
  // The bundler begins the code of each source file with its path, as a comment.
  return urls
    .filter((url) => url.startsWith("file:"))
    .flatMap((url) => [
      url,
      ...(readFileSync(new URL(url), "utf8").match(/(?<=^\/\/ ).*/gm) ?? []),
    ]);
}

test("a program that uses a sidecar loads neither the node nor what only the node needs", () => {
  const sources = sourcesOf(`
const { config, Demand } = await import("spillway");
const { StringValueSchema: Text } = await import("@bufbuild/protobuf/wkt");
config.useSidecar("/nowhere");
const demand = new Demand({ request: Text, response: Text });
demand.announce();
await demand.close();`);
  expect(sources).toContain("clients/typescript/work/demand.ts");
  // `addInTransaction` checks a schedule. To load its parser then would let a commit overtake it.
  const notNeeded =
    /^sidecar\/(node|peers)\/|^node_modules\/(?!croner\/)|^file:.*(webtransport|koffi|lmdb)/;
  expect(sources.filter((path) => notNeeded.test(path))).toEqual([]);
});

test("an entry loads only what it uses of the code that the job client shares with the sidecar", () => {
  const checks = "sidecar/work/queue/tenant-changes.ts";
  expect(sourcesOf('await import("spillway");')).toContain(checks);
  expect(sourcesOf('await import("spillway/ring");')).not.toContain(checks);
});
