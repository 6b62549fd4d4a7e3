/**
 * Chooses the .proto files that the contracts need, and the name by which each is imported.
 *
 * A project's folder holds more than its contracts: copies in build output, files of other
 * libraries, and imports that start at `proto/` or `src/main/proto/`. Compiling all of it from one
 * root fails. So we start at the files that declare the contracts' messages and follow their
 * imports. The files are only searched here, not parsed: `buf` reports what is wrong with them.
 */
import { LocalError } from "../local-error.ts";

export interface ProtoFile {
  /** Relative to the folder. */
  readonly path: string;
  readonly text: string;
}

interface ScannedFile extends ProtoFile {
  /** The package with a trailing dot, or empty. */
  readonly packagePrefix: string;
  /** Short names, of nested messages too. */
  readonly messages: readonly string[];
  readonly imports: readonly string[];
  /** Short names of the messages that it extends. */
  readonly extended: readonly string[];
}

/** Files in such folders are usually copies, and are used only if there is no other. */
const copiedPath = /(^|\/)(dist|build|out|target|bin|obj|vendor|bazel-[^/]+)\//;

/** The files that declare these messages, which are given by their full names. */
export function declaringFiles(
  files: readonly ProtoFile[],
  messages: readonly string[],
): readonly ProtoFile[] {
  return entriesOf(files.map(scan), messages);
}

/**
 * The declaring files and all that they need, by the names under which they are compiled.
 * @throws {LocalError} `PROTO_INVALID` if one import name refers to two different files.
 */
export function selectProtos(
  files: readonly ProtoFile[],
  messages: readonly string[],
): ReadonlyMap<string, ProtoFile> {
  const all = files.map(scan);
  const entries = entriesOf(all, messages);
  const imported = importsOf(entries, all);
  const needed = new Set([...entries, ...imported.values()].flatMap((it) => it.messages));
  // Options are extensions too, but a file that uses one imports it.
  const extensions = originals(all).filter(({ extended }) =>
    extended.some((name) => needed.has(name) && !name.endsWith("Options")),
  );
  const starts = distinct([...entries, ...extensions]);
  const byName = importsOf(starts, all);
  const texts = new Set([...byName.values()].map(({ text }) => text));
  for (const file of starts) if (!texts.has(file.text)) byName.set(file.path, file);
  return byName;
}

function entriesOf(all: readonly ScannedFile[], messages: readonly string[]): ScannedFile[] {
  return distinct([...new Set(messages)].flatMap((name) => filesFor(name, all)));
}

function scan(file: ProtoFile): ScannedFile {
  const code = file.text.replaceAll(/("(?:[^"\\\n]|\\.)*"|'[^'\n]*')|\/\/.*|\/\*[^]*?\*\//g, "$1 ");
  const found = (pattern: RegExp): string[] => [...code.matchAll(pattern)].map((it) => it[1] ?? "");
  const [name] = found(/\bpackage\s+([\w.]+)\s*;/g);
  return {
    ...file,
    packagePrefix: name === undefined ? "" : `${name}.`,
    messages: found(/\bmessage\s+(\w+)\s*\{/g),
    imports: found(/\bimport\s*(?:(?:public|weak|option)\s*)?["']([^"'\n]+)["']/g),
    extended: found(/\bextend\s+(?:\w*\.)*(\w+)\s*\{/g),
  };
}

/**
 * The files that declare a message. If there are none, the name or a file has a typo, and we return
 * the likely files: compiling them yields the syntax error or the name that was meant.
 */
function filesFor(name: string, all: readonly ScannedFile[]): readonly ScannedFile[] {
  const inPackage = all.filter(({ packagePrefix }) => name.startsWith(packagePrefix));
  const declaring = inPackage.filter(({ packagePrefix, messages }) =>
    name
      .slice(packagePrefix.length)
      .split(".")
      .every((part) => messages.includes(part)),
  );
  const shortName = name.slice(name.lastIndexOf(".") + 1);
  const namesakes = all.filter(({ messages }) => messages.includes(shortName));
  const likely = [...inPackage, ...namesakes];
  return originals([declaring, likely].find(({ length }) => length > 0) ?? all);
}

function originals(files: readonly ScannedFile[]): readonly ScannedFile[] {
  const own = files.filter(({ path }) => !copiedPath.test(path));
  return own.length > 0 ? own : files;
}

/** Drops files whose content is the same as that of an earlier one. */
function distinct(files: readonly ScannedFile[]): ScannedFile[] {
  return files.filter((file, index) => files.findIndex(({ text }) => text === file.text) === index);
}

/** The transitive imports of these files. An import that is not found is left to `buf`. */
function importsOf(
  starts: readonly ScannedFile[],
  all: readonly ScannedFile[],
): Map<string, ScannedFile> {
  const byName = new Map<string, ScannedFile>();
  const importers = new Set(starts);
  for (const importer of importers) {
    for (const name of importer.imports) {
      const file = resolveImport(name, importer, all);
      if (file === undefined) continue;
      const before = byName.get(name) ?? file;
      if (before.text !== file.text) throw ambiguous(name, before, file);
      byName.set(name, before);
      importers.add(before);
    }
  }
  return byName;
}

/** Prefers an import root that contains the importer, and then the shortest path. */
function resolveImport(
  name: string,
  importer: ScannedFile,
  all: readonly ScannedFile[],
): ScannedFile | undefined {
  const matches = all.filter(({ path }) => `/${path}`.endsWith(`/${name}`));
  const near = matches.filter(({ path }) => importer.path.startsWith(path.slice(0, -name.length)));
  const depthOf = ({ path }: ScannedFile): number => path.split("/").length;
  const candidates = near.length > 0 ? near : originals(matches);
  return candidates.toSorted((one, other) => depthOf(one) - depthOf(other))[0];
}

function ambiguous(name: string, one: ProtoFile, other: ProtoFile): LocalError {
  const text = `the import "${name}" stands for both ${one.path} and ${other.path}`;
  const remedy = "Import them by longer paths, or write a buf.yaml that names the modules.";
  return new LocalError("PROTO_INVALID", [{ text, remedy }]);
}
