/** The compilers report overloads differently, so both check the built package. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { runTool } from "./run-tool.ts";
import { top } from "./tree.ts";
import { writeTree } from "./write-tree.ts";

/** Each error must begin behind a mark. */
const program = `import type { Demand, Kinds, SqlClient, WorkContext } from "spillway";
declare const photos: Demand<Kinds<{ resize(it: { width: number }): void; tag(it: string): void }>>;
declare const job: WorkContext, sql: SqlClient;
photos.add({ width: 1 }, { /*!*/kind: "resise" });
photos.addAndWait({ width: 1 }, { /*!*/kind: "resise" });
photos.addInTransaction(sql, { width: 1 }, { /*!*/kind: "resise" });
photos.addMany([{ width: 1 }], { /*!*/kind: "resise" });
photos.addMany([{ width: 1 }], /*!*/({ width }) => ({ kind: "resise", priority: width }));
job.batch("a", photos, [{ width: 1 }], { /*!*/kind: "resise" });
job.batch("a", photos, (at = 0) => ({ requests: [{ width: at }] }), { /*!*/kind: "resise" });
photos.add({ /*!*/width: "1" }, { kind: "resize" });
export const generic = <Req,>(demand: Demand<Req>, request: Req) => demand.add(request, {});
export const untyped = (demand: Demand<any>) => demand.add(1, { kind: "any" });`;

const compilerOptions = { module: "nodenext", strict: true, noEmit: true, skipLibCheck: true };

test.each(["@typescript/native", "typescript"])("%s blames a mistyped kind", async (compiler) => {
  // Only a file below the repository finds the package by its name.
  mkdirSync(join(top, "tmp"), { recursive: true });
  const folder = mkdtempSync(join(top, "tmp/kinds-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const tsconfig = JSON.stringify({ compilerOptions });
  writeTree(folder, { "program.ts": program, "tsconfig.json": tsconfig }, []);
  const { output } = await runTool(`node_modules/${compiler}/bin/tsc`, [], folder);
  const marks = program.split("\n").flatMap((line, index) => {
    const before = /^.*!\*\//.exec(line)?.[0];
    return before === undefined ? [] : `(${index + 1},${before.length + 1})`;
  });
  expect(output.match(/\(\d+,\d+\)/g), output).toEqual(marks);
  expect(output).not.toContain("overload");
});
