/** Runs tests with the mutation that `MUTATION` names, if any. No file is changed. */
import { basename, join } from "node:path";
import { defineConfig } from "vitest/config";
import { brokenSource, type SourceEdit } from "../../sim/breaks/install-break.ts";
import { mutations } from "./mutations.ts";

const root = join(import.meta.dirname, "../../..");
const mutation = mutations.find(({ name }) => name === process.env["MUTATION"]);
const edit = mutation?.file.endsWith(".sql") ? editOfSchema(mutation) : mutation;

/** SQL is not imported, so the module that reads it gets the damaged text. */
function editOfSchema(ofSql: SourceEdit): SourceEdit {
  const name = basename(ofSql.file, ".sql");
  const text = JSON.stringify(brokenSource(ofSql));
  const from = "const sql = ";
  return {
    file: "sidecar/work/postgres/schema.ts",
    from,
    to: `${from}name === "${name}" ? ${text} : `,
  };
}

export default defineConfig({
  root,
  plugins: [
    {
      name: "mutation",
      enforce: "pre",
      load: (id) => (edit && id === join(root, edit.file) ? brokenSource(edit) : null),
    },
  ],
  test: {
    include: mutations.map(({ checker }) => checker),
    setupFiles: ["test/support/property-setup.ts"],
    // The cache goes by the file on disk, so it would mix up mutated and unmutated modules.
    fsModuleCache: false,
    testTimeout: 60_000,
    hookTimeout: 120_000,
  },
});
