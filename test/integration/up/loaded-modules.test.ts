/** Loading `@kubernetes/client-node` takes half a second, which only a cluster is worth. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { reservePort } from "../../support/ports.ts";
import { repository } from "../../support/running-folder.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

/** The bundler does not keep the names of packages, so this looks for the library's user agent. */
const hook = `
import { registerHooks } from "node:module";
registerHooks({ load(url, context, next) {
  const loaded = next(url, context);
  if (String(loaded.source).includes("kubernetes-client-javascript/")) console.error("LOADED");
  return loaded;
} });
`;

test.each([
  [false, ["--help"]],
  [false, ["postgres", "schema"]],
  [false, ["status", "examples/orders"]],
  [true, ["status", "-n", "shop"]],
])("the command loads the Kubernetes client: %s for %j", async (isLoaded, words) => {
  const args = ["--import", `data:text/javascript,${encodeURIComponent(hook)}`, "dist/cli/main.js"];
  const KUBECONFIG = join(temporaryFolder(), "config");
  const server = `https://127.0.0.1:${await reservePort()}`;
  const contexts = [{ name: "a", context: { cluster: "a" } }];
  const clusters = [{ name: "a", cluster: { server } }];
  writeFileSync(KUBECONFIG, JSON.stringify({ "current-context": "a", contexts, clusters }));
  const env = { ...process.env, KUBECONFIG };
  const options = { cwd: repository, env, encoding: "utf8" } as const;
  const { stderr } = spawnSync(process.execPath, [...args, ...words], options);
  expect(stderr.includes("LOADED")).toBe(isLoaded);
});
