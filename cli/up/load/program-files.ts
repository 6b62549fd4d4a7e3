/**
 * Decides which files belong to a program, for `up --watch`. Imports can be computed at run time,
 * so they are not followed. A restart too many is better than a program that runs old code.
 */
import { basename, parse, relative, resolve } from "node:path";
import type { App } from "../../../resources/index.ts";
import type { Sources } from "./source-watch.ts";

type Program = Pick<App, "command">;

const languages = [
  { interpreter: /^node$/, source: /\.[cm]?[jt]sx?$/ },
  { interpreter: /^python[\d.]*$/, source: /\.py$/ },
];

/** Data files are missing here, because programs write them. */
const anySource = /\.([cm]?[jt]sx?|py|sh|go|rb|php|java)$/;

/** All paths are relative to the folder. */
export class ProgramFiles {
  readonly #folder: string;
  readonly #programs: readonly Program[];

  /** @param folder Its absolute path. */
  constructor(folder: string, programs: readonly Program[]) {
    this.#folder = folder;
    this.#programs = programs;
  }

  /** Whether a file is source code, or the executable of a program. */
  isSource(path: string): boolean {
    return anySource.test(path) || this.#programs.some((it) => this.#pathsOf(it)[0] === path);
  }

  /** Whether a program may run the code of a source file. */
  isUsedBy(program: Program, path: string, sources: Sources): boolean {
    if (this.#pathsOf(program).includes(path)) return true;
    const isOfAnother = this.#programs.some((it) => this.#pathsOf(it).includes(path));
    if (isOfAnother && !mayBeImported(path, sources)) return false;
    const executable = basename(program.command?.[0] ?? "");
    const language = languages.find(({ interpreter }) => interpreter.test(executable));
    return (language?.source ?? anySource).test(path);
  }

  #pathsOf({ command = [] }: Program): string[] {
    return command.map((word) => relative(this.#folder, resolve(this.#folder, word)));
  }
}

/** Whether an import in some file mentions this one. */
function mayBeImported(path: string, sources: Sources): boolean {
  const name = String.raw`\b${parse(path).name.replaceAll(/\W/g, ".")}\b`;
  const inJavaScript = String.raw`\b(from|import|require)[ (]+["'].*${name}`;
  const inPython = String.raw`^[ \t]*(from|import) .*${name}`;
  const mention = new RegExp(`${inJavaScript}|${inPython}`, "m");
  // Node erases these, so they run nothing.
  const typeImport = /^import type [^;"']*["'][^"']*["']/gm;
  return [...sources.values()].some((text) => mention.test(text.replaceAll(typeImport, "")));
}
