/** Checks the contents of the images. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { paths } from "../../tidy/tree.ts";
import { imageTargets, version, withImage } from "../images.ts";

interface Described {
  readonly digest: string;
  readonly size: number;
}

interface Image {
  readonly digest: string;
  /** Sum of its layers as they are sent. */
  readonly compressedBytes: number;
  readonly config: {
    readonly User: string;
    readonly Entrypoint: readonly string[];
    readonly Env: readonly string[];
    readonly Labels: Readonly<Record<string, string>>;
  };
  readonly files: readonly string[];
  /** Where its archive is unpacked; `layers` are files of it, lowest first. */
  readonly folder: string;
  readonly layers: readonly string[];
}

const timeout = 600_000;

/** Where paths inside of images are written down. */
const startingPlaces = ["helm/spillway/templates/", "operator/injection/", "examples/thumbnails/"];

const ofGlibcOrGcc = /^(ld|lib(c|m|dl|pthread|resolv|atomic|gcc|stdc\+\+))$/;

/** These have the licence of the package that loads them. That of libvips is in its README. */
const nativeParts = /@koromix\/koffi-|@lmdb\/lmdb-|@img\/sharp-libvips-/;

const folders: string[] = [];

/** Reads an OCI archive. */
function readImage(archive: string): Image {
  const folder = mkdtempSync(join(tmpdir(), "spillway-image-"));
  folders.push(folder);
  execFileSync("tar", ["xf", archive, "-C", folder]);
  const json = <T>(path: string): T => JSON.parse(readFileSync(join(folder, path), "utf8")) as T;
  const blob = ({ digest }: Described): string => `blobs/${digest.replace(":", "/")}`;
  const index = json<{ manifests: readonly [Described] }>("index.json");
  const manifest = json<{ config: Described; layers: readonly Described[] }>(
    blob(index.manifests[0]),
  );
  const { config } = json<Pick<Image, "config">>(blob(manifest.config));
  const files = manifest.layers.flatMap((layer) =>
    execFileSync("tar", ["tzf", join(folder, blob(layer))], { encoding: "utf8" }).split("\n"),
  );
  return {
    digest: index.manifests[0].digest,
    compressedBytes: manifest.layers.reduce((sum, { size }) => sum + size, 0),
    config,
    files: files.filter((file) => file !== ""),
    folder,
    layers: manifest.layers.map((layer) => join(folder, blob(layer))),
  };
}

const images = new Map<string, Image>();

beforeAll(() => {
  for (const target of imageTargets) images.set(target, withImage(target, readImage));
}, timeout);

afterAll(() => {
  for (const folder of folders) rmSync(folder, { recursive: true, force: true });
});

function image(target: string): Image {
  const found = images.get(target);
  if (found === undefined) throw new Error(`there is no image ${target}`);
  return found;
}

describe.each([...imageTargets])("the image %s", (target) => {
  test("runs as 65532 and needs no shell", () => {
    const { config, files } = image(target);
    expect(config.User).toBe("65532:65532");
    expect(config.Entrypoint[0]).toBe("node");
    expect(files.filter((file) => /(^|\/)(sh|bash|dash|busybox)$/.test(file))).toEqual([]);
  });

  test("contains node and its libraries, but no npm, source maps or tests", () => {
    const { files } = image(target);
    expect(files).toContain("usr/local/bin/node");
    const unwanted = /(^|\/)(npm|npx|corepack)(\/|$)|\.map$|\.test\.|(^|\/)typescript\//;
    expect(files.filter((file) => unwanted.test(file))).toEqual([]);
  });

  test("carries the licences of Node, the system's libraries, its bundle and its packages", () => {
    const { files } = image(target);
    const libraries = files.flatMap(
      (file) => /^lib[^/]*\/.*?([a-z+]+)[^/]*\.so/.exec(file)?.[1] ?? [],
    );
    expect(
      libraries.filter((name) => !ofGlibcOrGcc.test(name)),
      "their licences",
    ).toEqual([]);
    const bundle = target === "example" ? "app" : `app/${target}`;
    expect(files).toEqual(
      expect.arrayContaining([
        "app/LICENSE",
        `${bundle}/THIRD-PARTY-LICENSES`,
        "usr/local/LICENSE",
        "usr/share/doc/libc6/copyright",
        expect.stringMatching(/^usr\/share\/doc\/gcc-\d+-base\/copyright$/),
        "usr/share/common-licenses/LGPL-2.1",
        "var/lib/dpkg/status.d/libc6",
      ]),
    );
    const unlicensed = files
      .filter((file) => /^app\/node_modules\/(@[^/]+\/)?[^@/]+\/$/.test(file))
      .filter((folder) => !nativeParts.test(folder))
      .filter((folder) => !files.some((file) => /^licen[cs]e/i.test(file.replace(folder, ""))));
    expect(unlicensed).toEqual([]);
  });

  test("has labels", () => {
    expect(image(target).config.Labels).toMatchObject({
      "org.opencontainers.image.title": `spillway-${target}`,
      "org.opencontainers.image.licenses": "Apache-2.0",
      "org.opencontainers.image.version": version,
    });
  });
});

test("the images contain every script that the chart, injection and the example start", () => {
  const texts = startingPlaces.flatMap((place) =>
    paths.filter((path) => path.startsWith(place)).map((path) => readFileSync(path, "utf8")),
  );
  const started = new Set(
    texts.flatMap((text) => text.match(/\/app\/[-\w/]+\.js/g) ?? []).map((it) => it.slice(1)),
  );
  expect(started.size).toBeGreaterThanOrEqual(5);
  const files = new Set(imageTargets.flatMap((target) => image(target).files));
  expect([...started].filter((file) => !files.has(file))).toEqual([]);
});

describe("the sidecar image", () => {
  test("is at most 80 MB compressed", () => {
    for (const target of imageTargets) {
      const megabytes = (image(target).compressedBytes / 1e6).toFixed(1);
      process.stdout.write(`images: spillway-${target}:${version} ${megabytes} MB compressed\n`);
    }
    expect(image("sidecar").compressedBytes).toBeLessThanOrEqual(80e6);
  });

  test("contains no Kubernetes client, and only packages that cannot be bundled", () => {
    const packages = image("sidecar").files.flatMap(
      (file) => /^app\/node_modules\/((?:@[^/]+\/)?[^/]+)\/$/.exec(file)?.[1] ?? [],
    );
    const owners = new Set(packages.map((it) => it.split("/")[0]));
    const ofTransport = ["@fails-components", "@koromix", "debug", "ms"];
    const ofLmdb = [
      "@harperfast",
      "@lmdb",
      "detect-libc",
      "lmdb",
      "node-gyp-build-optional-packages",
      "ordered-binary",
      "weak-lru-cache",
    ];
    expect(owners).toEqual(new Set([...ofTransport, ...ofLmdb, "wasmoon-lua5.1"]));
    const hasClient = (target: string): boolean => {
      const [bundle = ""] = image(target).layers.slice(-1);
      const code = execFileSync("tar", ["xzOf", bundle, `app/${target}`], { maxBuffer: 64e6 });
      // A bundle has no comments that would name its packages, but it keeps the names of classes.
      return code.includes("KubeConfig");
    };
    expect([hasClient("operator"), hasClient("sidecar")]).toEqual([true, false]);
  });
});

// The example has no build of its own: its bundle is made with these two, and it adds packages.
test.each(["sidecar", "operator"] as const)(
  "the %s image is byte-identical when rebuilt from scratch",
  { timeout },
  (target) => {
    const again = withImage(target, readImage, { fresh: true, tag: "again" });
    expect(again.digest).toBe(image(target).digest);
  },
);
