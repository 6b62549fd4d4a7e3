/**
 * What the images run: one folder of JavaScript for each, with what it imports and nothing else.
 *
 * What stays as it is, beside the bundle: the WebTransport package, whose files the sidecar loads
 * one by one, sharp and lmdb, whose libraries are native, and the native part of koffi, `@koromix`.
 */
import { defineConfig, type RolldownOptions } from "rolldown";

function bundle(name: string, input: readonly string[]): RolldownOptions {
  return {
    input: [...input],
    platform: "node",
    external: ["@fails-components/webtransport", "lmdb", "sharp"],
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
