import { describe, expect, test } from "vitest";
import {
  completeLock,
  type LockFile,
  lockFiles,
  missingPackages,
  unverifiedPackages,
} from "../../tools/complete-lock-file.ts";
import { shippedTrees } from "./modules.ts";
import {
  folderFindings,
  installScriptFindings,
  mirrorFindings,
  nameFindings,
  versionFindings,
  wordFindings,
} from "./tree-rules.ts";
import { asLines, paths, readFiles } from "./tree.ts";

const known = new Set(paths);
const textFiles = /\.(ts|js|mjs|json|md|ya?ml|proto|html|css|sh|toml|txt)$|^\.ci\//;

describe("the repository", () => {
  test("has only kebab-case file and folder names, and no generic ones", () => {
    expect(asLines(paths.flatMap(nameFindings))).toEqual([]);
  });

  test("has at most 25 files in each folder of shipped code", () => {
    const shipped = paths.filter((path) => shippedTrees.some((it) => path.startsWith(`${it}/`)));
    expect(asLines(folderFindings(shipped))).toEqual([]);
  });

  test("has each unit test at the path that mirrors its source file", () => {
    expect(asLines(paths.flatMap((path) => mirrorFindings(path, known)))).toEqual([]);
  });

  test("contains no marker of unfinished work, no local path and no registry host", () => {
    expect(asLines(readFiles(textFiles).flatMap(wordFindings))).toEqual([]);
  });

  test("depends on exact versions, and the lock file agrees", () => {
    const manifests = readFiles(/(^|\/)package\.json$/);
    expect(manifests.length).toBeGreaterThan(0);
    expect(asLines(manifests.flatMap(versionFindings))).toEqual([]);
    expect(known.has("package-lock.json"), "commit package-lock.json").toBe(true);
  });

  test("builds images on one base, which it names by its exact version", () => {
    const text = readFiles(/^Dockerfile$/)[0]?.text ?? "";
    const all = (pattern: RegExp) => [...text.matchAll(pattern)].map(([, name]) => name);
    const stages = ["scratch", ...all(/^FROM \S+ AS (\S+)/gm)];
    const bases = all(/^FROM (\S+)/gm).filter((name) => !stages.includes(name));
    // Dependabot would not update an image that an ARG names.
    expect(bases).toEqual([
      expect.stringMatching(/^node:\d+\.\d+\.\d+-[-a-z]+(@sha256:[0-9a-f]{64})?$/),
    ]);
    const { devDependencies } = JSON.parse(readFiles(/^package\.json$/)[0]?.text ?? "");
    expect(bases[0], "the tests must run the Node that ships").toContain(
      `:${devDependencies.node}-`,
    );
  });

  test.each(lockFiles)("locks the packages of every platform in %s, as npm ci requires", (path) => {
    const [file] = readFiles(new RegExp(`^${path}$`));
    const lock = JSON.parse(file?.text ?? "") as LockFile;
    expect(missingPackages(lock), "run npm run generate:lock").toEqual([]);
    expect(unverifiedPackages(lock), "run npm run generate:lock").toEqual([]);
  });

  test("lists every package that has an install script in allowScripts", () => {
    const [file] = readFiles(/^package-lock\.json$/);
    const [manifest] = readFiles(/^package\.json$/);
    const lock = JSON.parse(file?.text ?? "") as LockFile;
    const { allowScripts } = JSON.parse(manifest?.text ?? "") as {
      allowScripts: Record<string, boolean>;
    };
    expect(asLines(installScriptFindings(lock, allowScripts))).toEqual([]);
  });
});

describe("the checks of the repository", () => {
  test("detect a missing or needless entry in allowScripts", () => {
    const lock = {
      packages: {
        "": { version: "1.0.0" },
        "node_modules/a": { version: "1.0.0", hasInstallScript: true },
        "node_modules/b": { version: "1.0.0" },
        "node_modules/b/node_modules/@c/d": { version: "1.0.0", hasInstallScript: true },
      },
    };
    expect(installScriptFindings(lock, { a: false, "@c/d": true })).toEqual([]);
    expect(asLines(installScriptFindings(lock, { a: true }))[0]).toContain("@c/d");
    expect(asLines(installScriptFindings(lock, { a: true, "@c/d": true, b: true }))).toEqual([
      "package.json: install scripts: b has none. Remedy: take it out of allowScripts",
    ]);
  });

  test("detect an invalid file or folder name", () => {
    expect(asLines(nameFindings("sidecar/peers/transport/frames/frameCodec.ts"))[0]).toContain(
      "not kebab-case",
    );
    expect(asLines(nameFindings("sidecar/Wire/frame.ts"))[0]).toContain("not kebab-case");
    expect(asLines(nameFindings("sidecar/peers/transport/frames/utils.ts"))[0]).toContain(
      "says nothing",
    );
    expect(asLines(nameFindings("sidecar/helpers/frame.ts"))[0]).toContain("says nothing");
    expect(nameFindings("sidecar/peers/transport/frames/frame.codec.test.ts")).toEqual([]);
    expect(nameFindings("README.md")).toEqual([]);
    expect(nameFindings("examples/thumbnails/gen/thumbnail_pb.ts")).toEqual([]);
    expect(nameFindings("examples/thumbnails/thumbnail_pb.ts")).toHaveLength(1);
  });

  test("detect a folder with too many files", () => {
    const files = Array.from({ length: 25 }, (_, index) => `cli/${index}.ts`);
    expect(folderFindings([...files, "cli/up/more.ts"])).toEqual([]);
    expect(folderFindings([...files, "cli/more.ts"])).toHaveLength(1);
  });

  test("detect a unit test without a source file", () => {
    const files = new Set(["sidecar/peers/transport/frames/frame.ts"]);
    expect(mirrorFindings("test/unit/sidecar/peers/transport/frames/frame.test.ts", files)).toEqual(
      [],
    );
    expect(
      mirrorFindings("test/unit/sidecar/peers/transport/frames/frame.fuzz.test.ts", files),
    ).toEqual([]);
    expect(
      mirrorFindings("test/unit/sidecar/peers/transport/frames/farme.test.ts", files),
    ).toHaveLength(1);
  });

  test("detect markers of unfinished work, local paths and registry hosts", () => {
    const wrong = (text: string): number => wordFindings({ path: "a.ts", text }).length;
    expect(wrong(`// ${"TO"}DO later`)).toBe(1);
    expect(wrong(`// ${"FIX"}ME`)).toBe(1);
    expect(wrong(`cd ${"/wo"}rk/main`)).toBe(1);
    expect(wrong(`open ${"/ho"}me/ada/notes`)).toBe(1);
    expect(wrong(`npm i --registry ${"https://reg"}istry.example.org`)).toBe(1);
    expect(wrong("// the work that remains")).toBe(0);
  });

  test("detect a lock file that lacks another platform's package", () => {
    const optionalDependencies = { "@a/cli-darwin-arm64": "1.0.0", "@a/cli-linux-x64": "1.0.0" };
    const lock: LockFile = {
      packages: {
        "": {},
        "node_modules/@a/cli": { version: "1.0.0", dev: true, optionalDependencies },
        "node_modules/@a/cli-linux-x64": { version: "1.0.0" },
      },
    };
    expect(missingPackages(lock).map(({ name }) => name)).toEqual(["@a/cli-darwin-arm64"]);
    const whole = completeLock(lock);
    expect(missingPackages(whole)).toEqual([]);
    expect(unverifiedPackages(whole)).toContain("node_modules/@a/cli-darwin-arm64");
    expect(whole.packages["node_modules/@a/cli-darwin-arm64"]).toEqual({
      version: "1.0.0",
      cpu: ["arm64"],
      dev: true,
      optional: true,
      os: ["darwin"],
    });
  });

  test("detect a version range", () => {
    const file = { path: "package.json", text: '{"dependencies":{"a":"^1.2.3","b":"1.2.3"}}' };
    expect(asLines(versionFindings(file))).toEqual([
      "package.json: versions: a@^1.2.3 is a range. Remedy: npm install --save-exact",
    ]);
  });

  test("allow a peer range only if the peer is optional and a pinned dev dependency", () => {
    const peerDependencies = { a: "^1.2.3" };
    const peerDependenciesMeta = { a: { optional: true } };
    const devDependencies = { a: "1.2.3" };
    const wrong = (manifest: object): number =>
      versionFindings({ path: "package.json", text: JSON.stringify(manifest) }).length;
    expect(wrong({ peerDependencies, peerDependenciesMeta, devDependencies })).toBe(0);
    expect(wrong({ peerDependencies, devDependencies })).toBe(1);
    expect(wrong({ peerDependencies, peerDependenciesMeta })).toBe(1);
  });
});
