/** Writes the API references of both clients from their docstrings. */
import { execFileSync } from "node:child_process";
import { dirname, join } from "node:path";
import { Application, OptionDefaults } from "typedoc";
import manifest from "../package.json" with { type: "json" };
import { pythonPath } from "../test/support/python.ts";
import { references } from "./pages.ts";

const top = join(import.meta.dirname, "..");

/**
 * Documents each entry of the package with TypeDoc.
 * @param site the folder of the built site.
 * @param base the path under which the site is served.
 * @throws {Error} after any warning, such as one of a public type that no entry exports.
 */
export async function writeTypeScriptReference(site: string, base: string): Promise<void> {
  const sourceOf = (types: string) => join(top, types.replace(/^\.\/dist\/(.+)\.d\.ts$/, "$1.ts"));
  const typedoc = await Application.bootstrapWithPlugins({
    name: "Spillway for TypeScript",
    entryPoints: Object.values(manifest.exports).map(({ types }) => sourceOf(types)),
    tsconfig: join(import.meta.dirname, "tsconfig.reference.json"),
    // `npm run check` has the faster compiler for that.
    skipErrorChecking: true,
    readme: "none",
    disableSources: true,
    excludeExternals: true,
    excludeInternal: true,
    excludeProtected: true,
    sortEntryPoints: false,
    navigation: { includeFolders: false },
    preservedTypeAnnotationTags: ["@throws"],
    blockTags: [...OptionDefaults.blockTags, "@generated"],
    // Our defaults are prose, such as "30 min".
    jsDocCompatibility: { defaultTag: false, exampleTag: true },
    favicon: join(import.meta.dirname, "icon.svg"),
    navigationLinks: { Guides: base },
    logLevel: "Warn",
  });
  const project = await typedoc.convert();
  if (project !== undefined) {
    typedoc.validate(project);
    await typedoc.generateDocs(project, join(site, dirname(references.TypeScript)));
  }
  if (typedoc.logger.hasErrors() || typedoc.logger.hasWarnings()) {
    throw new Error("Mend what TypeDoc has printed. Export a missing type, or mark it @internal.");
  }
}

/** Documents `spillway` and `spillway.testing` with pdoc. The parameters are those of the above. */
export function writePythonReference(site: string, base: string): void {
  const script = join(import.meta.dirname, "pdoc/write_reference.py");
  // pdoc only warns of an annotation that it cannot read.
  const args = ["-W", "error::UserWarning", script, join(site, dirname(references.Python))];
  execFileSync(pythonPath(), args, { stdio: "inherit", env: { ...process.env, SITE_BASE: base } });
}
