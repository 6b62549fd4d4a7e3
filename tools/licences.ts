/** Most licences demand that each copy has their notice, and a bundle is a copy. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Plugin } from "rolldown";

/** The package with Lua as WebAssembly has only its own notice. Lua has the same terms. */
const luaNotice = "It contains Lua 5.1 (MIT), Copyright (C) 1994-2012 Lua.org, PUC-Rio.";

function noticeOf(folder: string): string {
  const read = (name: string): string => readFileSync(join(folder, name), "utf8");
  const { name, version, license } = JSON.parse(read("package.json")) as Record<string, string>;
  const texts = readdirSync(folder)
    .filter((it) => /^(licen[cs]e|notice|copying)/i.test(it))
    .map(read);
  const additions = name === "wasmoon-lua5.1" ? [luaNotice] : [];
  return [`===== ${name} ${version} (${license})`, ...texts, ...additions].join("\n\n");
}

/**
 * Adds the file THIRD-PARTY-LICENSES to a bundle, with the notice of each package in it.
 * @param others packages that ship with the bundle without being imported by it.
 */
export function licences(others: readonly string[] = []): Plugin {
  return {
    name: "licences",
    generateBundle(_, bundle) {
      const modules = Object.values(bundle).flatMap((it) =>
        "moduleIds" in it ? it.moduleIds : [],
      );
      const hasLua = modules.some((it) => it.endsWith("/redis/lua.ts"));
      const folders = [
        ...modules.flatMap((it) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(it) ?? []),
        ...[...others, ...(hasLua ? ["wasmoon-lua5.1"] : [])].map((name) =>
          join(import.meta.dirname, "../node_modules", name),
        ),
      ];
      const notices = new Set([...new Set(folders)].map(noticeOf));
      const source = `${[...notices].sort().join("\n\n")}\n`;
      this.emitFile({ type: "asset", fileName: "THIRD-PARTY-LICENSES", source });
    },
  };
}
