/** Runs unit tests with the mutation that `MUTATION` names, if any. No file is changed. */
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { brokenSource } from "../../sim/breaks/install-break.ts";
import { mutations } from "./mutations.ts";

const root = join(import.meta.dirname, "../../..");
const mutation = mutations.find(({ name }) => name === process.env["MUTATION"]);

export default defineConfig({
  root,
  plugins: [
    {
      name: "mutation",
      enforce: "pre",
      load: (id) => (mutation && id === join(root, mutation.file) ? brokenSource(mutation) : null),
    },
  ],
  test: {
    include: ["test/unit/**/*.test.ts", "test/conformance/session-stores.test.ts"],
    setupFiles: ["test/support/property-setup.ts"],
    // The cache goes by the file on disk, so it would mix up mutated and unmutated modules.
    fsModuleCache: false,
    testTimeout: 60_000,
  },
});
