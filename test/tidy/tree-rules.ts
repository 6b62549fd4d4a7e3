/** Rules for the names of files and the words in them. Each returns its violations. */
import { dirname } from "node:path";
import type { Finding, SourceFile } from "./tree.ts";

const kebab = /^\.?[a-z0-9]+(-[a-z0-9]+)*$/;
/** Names that tools and readers expect in capitals or with underscores. */
const fixedNames = new Set([
  "README.md",
  "ARCHITECTURE.md",
  "CONTRIBUTING.md",
  "SECURITY.md",
  "CHANGELOG.md",
  "ROADMAP.md",
  `${"TO"}DO.md`,
  "LICENSE",
  "Dockerfile",
  "Chart.yaml",
  "NOTES.txt",
  "ISSUE_TEMPLATE",
]);
const dumpNames = /^(util|utils|helper|helpers|common|misc|types|shared|lib|enums|constants)$/;

/**
 * Every part of a path is kebab-case; `.proto`, generated and Python files are in snake_case.
 */
export function nameFindings(path: string): Finding[] {
  const findings: Finding[] = [];
  const parts = path.split("/");
  const file = parts.at(-1) ?? "";
  const isBufs = /\.proto$|(^|\/)gen\/.*_pb\.ts$/.test(path);
  const isPythons = /^[a-z0-9_]+\.pyi?$/.test(file);
  if (isBufs || isPythons) parts.pop();
  for (const part of parts.filter((it) => !fixedNames.has(it))) {
    const stem = part === file ? part.split(".").filter((piece) => piece !== "") : [part];
    for (const piece of stem) {
      if (kebab.test(piece)) continue;
      const message = `name: "${piece}" is not kebab-case`;
      findings.push({ path, message, remedy: "lower-case words joined by -" });
    }
    const first = stem[0] ?? "";
    if (dumpNames.test(first)) {
      const message = `name: "${first}" says nothing`;
      findings.push({ path, message, remedy: "name the idea that the file or folder holds" });
    }
  }
  return findings;
}

/**
 * A unit or component test has the path of its source: `sidecar/peers/transport/frames/frame.ts` ↔
 * `test/unit/sidecar/peers/transport/frames/frame.test.ts`; a second aspect is
 * `frame.NAME.test.ts`.
 */
export function mirrorFindings(path: string, known: ReadonlySet<string>): Finding[] {
  const match = /^test\/(?:unit|component)\/(.+\/[^/.]+)(\.[^/]+)?\.test\.ts$/.exec(path);
  const source = match?.[1];
  if (source === undefined) return [];
  if (known.has(`${source}.ts`)) return [];
  const remedy = "name it after the file it tests, or put it in another folder of test/";
  return [{ path, message: `mirror: there is no ${source}.ts`, remedy }];
}

const maxFolderFiles = 25;

/** A folder has few enough files to be taken in at a glance. Its subfolders do not count. */
export function folderFindings(paths: readonly string[]): Finding[] {
  return [...Map.groupBy(paths, (path) => dirname(path))]
    .filter(([, files]) => files.length > maxFolderFiles)
    .map(([path, files]) => ({
      path,
      message: `folder: ${files.length} files, and the limit is ${maxFolderFiles}`,
      remedy: "split it by subject, into folders of at most 20",
    }));
}

// Written in pieces so that this file does not break its own rule.
const marks = ["TO" + "DO", "FIX" + "ME"];
const unfinished = new RegExp(`\\b(${marks.join("|")})\\b`);
const machineWords: readonly (readonly [RegExp, string])[] = [
  [/(^|[\s"'`(=])\/work\/[a-z.]/, "a path of one machine"],
  [/\/(home|Users)\/[a-z]+\//, "a path of one machine"],
  [/(^|[\s"'`(=])\/root\/[a-z.]/, "a path of one machine"],
  [new RegExp('"resolved": ' + '"http'), "a registry host"],
  [
    /\bhttps?:\/\/[a-z0-9.-]*(registry|artifactory|nexus|verdaccio|goproxy|proxy\.golang)/i,
    "a registry host",
  ],
];

/** No unfinished marks, no path of a machine, no registry host. */
export function wordFindings(file: SourceFile): Finding[] {
  const findings: Finding[] = [];
  for (const [index, text] of file.text.split("\n").entries()) {
    const line = index + 1;
    const mark = unfinished.exec(text)?.[1];
    if (mark !== undefined) {
      const remedy = "do it, or write it into ROADMAP.md";
      findings.push({ path: file.path, line, message: `words: ${mark}`, remedy });
    }
    for (const [pattern, what] of machineWords) {
      if (!pattern.test(text)) continue;
      const remedy = "take it from an argument or a relative path";
      findings.push({ path: file.path, line, message: `words: ${what}`, remedy });
    }
  }
  return findings;
}

/**
 * Ranges in package.json: only exact versions, so that a build today is the build of tomorrow. A
 * peer is the user's own copy, which an exact version would refuse: a range, and nobody has to have
 * it.
 */
export function versionFindings(file: SourceFile): Finding[] {
  const { path } = file;
  const manifest = JSON.parse(file.text) as Record<string, Record<string, unknown> | undefined>;
  const sections = ["dependencies", "devDependencies", "optionalDependencies"];
  const ranges = sections.flatMap((section) => {
    const entries = Object.entries(manifest[section] ?? {});
    return entries.flatMap(([name, version]): Finding[] => {
      if (/^(npm:.+@)?\d+\.\d+\.\d+(-[0-9a-z.]+)?$/.test(String(version))) return [];
      const message = `versions: ${name}@${String(version)} is a range`;
      return [{ path, message, remedy: "npm install --save-exact" }];
    });
  });
  const { peerDependencies = {}, peerDependenciesMeta = {}, devDependencies = {} } = manifest;
  const peers = Object.keys(peerDependencies).filter((name) => {
    const meta = peerDependenciesMeta[name] as { readonly optional?: boolean } | undefined;
    return meta?.optional !== true || !(name in devDependencies);
  });
  const remedy = "make it optional in peerDependenciesMeta, and a devDependency for its tests";
  return [
    ...ranges,
    ...peers.map((name) => ({
      path,
      message: `versions: the peer ${name} is forced or untried`,
      remedy,
    })),
  ];
}

/** A lock file's packages, as far as scripts of installation matter. */
export interface ScriptedLock {
  readonly packages: Readonly<
    Record<string, { readonly version?: string; readonly hasInstallScript?: boolean }>
  >;
}

/** Each package with a script of installation is allowed or refused it by name, and no other. */
export function installScriptFindings(
  lock: ScriptedLock,
  allowScripts: Readonly<Record<string, boolean>>,
): Finding[] {
  const path = "package.json";
  const scripted = new Set(
    Object.entries(lock.packages)
      .filter(([place, entry]) => place !== "" && entry.hasInstallScript === true)
      .map(([place]) => place.slice(place.lastIndexOf("node_modules/") + "node_modules/".length)),
  );
  const unsaid = [...scripted]
    .filter((name) => !(name in allowScripts))
    .map((name) => {
      const message = `install scripts: nothing is said of ${name}`;
      return { path, message, remedy: "read its script, then add it to allowScripts" };
    });
  const gone = Object.keys(allowScripts)
    .filter((name) => !scripted.has(name))
    .map((name) => {
      const message = `install scripts: ${name} has none`;
      return { path, message, remedy: "take it out of allowScripts" };
    });
  return [...unsaid, ...gone];
}
