/** Bundles the JavaScript of each container image into one folder, with only what it imports. */
import { defineConfig, type OutputOptions, type RolldownOptions } from "rolldown";
import { licences } from "./tools/licences.ts";

/**
 * The sidecar loads the files of the WebTransport package one by one, and lmdb and sharp have native
 * libraries. The native part of koffi, `@koromix`, also stays beside a bundle. `debug` uses
 * `supports-color` if it finds it, and here it would find that of a development tool. `pg` names
 * `pg-native`, which is never loaded.
 */
export const unbundledPackages = [
  "@fails-components/webtransport",
  "lmdb",
  "pg-native",
  "sharp",
  "supports-color",
];

/**
 * V8 holds the source of each file in memory, with two bytes for each character unless all are
 * Latin-1. Names are not mangled, because stacks and `error.name` show them.
 */
export const compactOutput: OutputOptions = {
  charset: "ascii",
  comments: { legal: true, annotation: false, jsdoc: false },
  minify: { compress: false, mangle: false },
  // Node's own report begins with the line of source. That is a whole file here, and a pipe would
  // cut the report off before the error.
  banner: ({ isEntry }) =>
    isEntry
      ? 'process.on("uncaughtException", (e) => { console.error(e); process.exit(1); });'
      : "",
  // As a part of a main file, it would run after all shared chunks.
  codeSplitting: { groups: [{ name: "small-start", test: /small-start\.ts$/ }] },
};

function bundle(name: string, input: readonly string[]): RolldownOptions {
  return {
    input: [...input],
    platform: "node",
    external: unbundledPackages,
    plugins: [licences()],
    resolve: { alias: { spillway: `${import.meta.dirname}/clients/typescript/index.ts` } },
    output: { ...compactOutput, dir: `dist/bundle/${name}`, chunkFileNames: "[name].js" },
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
