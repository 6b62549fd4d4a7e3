/**
 * `spillway up` as it ships, with a sidecar that the test names.
 *
 *     node run-up.ts FOLDER [--json] [--empty] -- SIDECAR COMMAND
 */
import type { readHostEnvironment } from "../../cli/host-environment.ts";
import type { runUp } from "../../cli/commands/up-command.ts";

const dist = (path: string): Promise<unknown> =>
  import(new URL(`../../dist/${path}`, import.meta.url).href);
const up = (await dist("cli/commands/up-command.js")) as { runUp: typeof runUp };
const environment = (await dist("cli/host-environment.js")) as {
  readHostEnvironment: typeof readHostEnvironment;
};

const [folder = "", ...rest] = process.argv.slice(2);
const [program = "", ...args] = rest.slice(rest.indexOf("--") + 1);
const host = environment.readHostEnvironment({
  env: process.env,
  argv: process.argv,
  cwd: process.cwd(),
  isTerminal: false,
});
const has = (flag: string) => rest.slice(0, rest.indexOf("--")).includes(flag) || undefined;
const flags = { relief: 1, json: has("--json"), empty: has("--empty") };
process.exit(await up.runUp(folder, flags, host, { sidecarCommand: [program, ...args] }));
