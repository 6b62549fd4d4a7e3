/** What the images run: one folder of JavaScript for each, with what it imports and nothing else. */
import { defineConfig, type RolldownOptions } from "rolldown";

/**
 * The sidecar loads the files of the WebTransport package one by one, and the other two have native
 * libraries. The native part of koffi, `@koromix`, also stays beside a bundle.
 */
export const unbundledPackages = ["@fails-components/webtransport", "lmdb", "sharp"];

function bundle(name: string, input: readonly string[]): RolldownOptions {
  return {
    input: [...input],
    platform: "node",
    external: unbundledPackages,
    resolve: { alias: { spillway: `${import.meta.dirname}/sidecar/sdk/index.ts` } },
    output: { dir: `dist/bundle/${name}`, format: "esm", chunkFileNames: "[name].js" },
  };
}

export default defineConfig([
  bundle("operator", ["operator/main.ts"]),
  bundle("sidecar", [
    "sidecar/main.ts",
    "sidecar/pre-stop.ts",
    "sidecar/ops-token.ts",
    "sidecar/self-test.ts",
    "sidecar/discovery-agent.ts",
  ]),
  bundle("example", ["examples/thumbnails/web.ts", "examples/thumbnails/worker.ts"]),
]);
