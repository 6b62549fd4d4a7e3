/** Loading `@kubernetes/client-node` takes half a second, which only a cluster is worth. */
import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { repository } from "../../support/running-folder.ts";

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
  [true, ["status", "-n", "shop", "--kubeconfig", "/nowhere"]],
])("the command loads the Kubernetes client: %s for %j", (isLoaded, words) => {
  const args = ["--import", `data:text/javascript,${encodeURIComponent(hook)}`, "dist/cli/main.js"];
  const options = { cwd: repository, encoding: "utf8" } as const;
  const { stderr } = spawnSync(process.execPath, [...args, ...words], options);
  expect(stderr.includes("LOADED")).toBe(isLoaded);
});
