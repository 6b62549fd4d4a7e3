/** The parts of a release. Each writes its files into a folder, and names how to publish them. */
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { parseDocument } from "yaml";
import lock from "../../package-lock.json" with { type: "json" };
import manifest from "../../package.json" with { type: "json" };
import { registry, repository } from "./destination.ts";
import { npmArchives, packNpmPackages } from "./npm-packages.ts";

const top = join(import.meta.dirname, "../..");
const { version } = manifest;
const { host } = new URL(`oci://${registry}`);
const namespace = "spillway-system";

/** The names of a release's files. */
export const releaseFiles = {
  ...npmArchives,
  wheel: `spillway_client-${version}-py3-none-any.whl`,
  // Helm's own name for it would be that of the library.
  chart: `spillway-${version}.chart.tgz`,
  manifest: "install.yaml",
  sbom: `spillway-${version}.cdx.json`,
  checksums: "SHA256SUMS",
} as const;

/** A program and its arguments. */
type Command = readonly [string, ...string[]];

export interface Part {
  /** Writes the part's files into a folder. */
  readonly write?: (folder: string) => void | Promise<void>;
  /** @returns the commands that publish the part. */
  readonly publish: (folder: string) => Command[];
}

function run(program: string, args: readonly string[]): string {
  return execFileSync(program, args, { cwd: top, encoding: "utf8", maxBuffer: 64 << 20 });
}

function withScratch(use: (scratch: string) => void): void {
  const scratch = mkdtempSync(join(tmpdir(), "spillway-release-"));
  try {
    use(scratch);
  } finally {
    rmSync(scratch, { recursive: true });
  }
}

/** Calls a function with a copy of a folder of the checkout, which also has the licence. */
function withCopy(path: string, use: (copy: string) => void): void {
  withScratch((copy) => {
    const filter = (file: string): boolean => !/^(\.|__pycache__)/.test(basename(file));
    cpSync(join(top, path), copy, { recursive: true, filter });
    cpSync(join(top, "LICENSE"), join(copy, "LICENSE"));
    use(copy);
  });
}

function edit(path: string, change: (text: string) => string): void {
  writeFileSync(path, change(readFileSync(path, "utf8")));
}

function writeWheel(folder: string): void {
  withCopy("clients/python", (copy) => {
    edit(join(copy, "pyproject.toml"), (text) =>
      text.replace("[project]\n", `$&license-files = ["LICENSE"]\nurls.Source = "${repository}"\n`),
    );
    run("python3", ["-m", "pip", "wheel", "--quiet", "--no-deps", "--wheel-dir", folder, copy]);
    // The builder writes it for its owner only.
    chmodSync(join(folder, releaseFiles.wheel), 0o644);
  });
}

/** The checkout's chart names images that were built by hand, and the released one ours. */
function writeChart(folder: string): void {
  const chart = join(folder, releaseFiles.chart);
  withCopy("helm/spillway", (copy) => {
    edit(join(copy, "values.yaml"), (text) => {
      const values = parseDocument(text);
      for (const name of ["operator", "sidecar"]) {
        values.setIn([name, "image", "repository"], `${registry}/spillway-${name}`);
      }
      return values.toString({ lineWidth: 0 });
    });
    edit(join(copy, "Chart.yaml"), (text) =>
      text.replaceAll("image: ", `$&${registry}/`).concat(`home: ${repository}\n`),
    );
    run("helm", ["package", copy, "--destination", copy]);
    cpSync(join(copy, `spillway-${version}.tgz`), chart);
  });
  // The webhook works on every supported version of Kubernetes, and the policy does not.
  const flags = ["--namespace", namespace, "--skip-tests", "--set", "injection.mode=webhook"];
  const head = `apiVersion: v1\nkind: Namespace\nmetadata:\n  name: ${namespace}\n`;
  const objects = run("helm", ["template", "spillway", chart, ...flags]);
  writeFileSync(join(folder, releaseFiles.manifest), head + objects);
}

/**
 * The checkout's `dependencies` are what the npm packages, the operator and the sidecar contain.
 * `npm sbom --omit dev` would leave out each of them that a tool needs too, so npm gets manifests
 * without the tools.
 */
function writeSbom(folder: string): void {
  withScratch((scratch) => {
    const { name, license, dependencies } = manifest;
    const own = { name, version, license, dependencies };
    const shipped = Object.entries(lock.packages).filter(([, it]) => !("dev" in it));
    const packages = { ...Object.fromEntries(shipped), "": own };
    // The name of the folder becomes that of the product.
    const cwd = join(scratch, name);
    mkdirSync(cwd);
    writeFileSync(join(cwd, "package.json"), JSON.stringify(own));
    writeFileSync(join(cwd, "package-lock.json"), JSON.stringify({ ...lock, packages }));
    const flags = ["--prefix", cwd, "--sbom-format", "cyclonedx", "--package-lock-only"];
    writeFileSync(join(folder, releaseFiles.sbom), run("npm", ["sbom", ...flags]));
  });
}

/** Helm uses Docker's credentials too. */
const logIn = [
  "sh",
  "-c",
  `printenv REGISTRY_PASSWORD | docker login --password-stdin -u "$REGISTRY_USER" ${host}`,
] as const;

function pushImage(target: string): Command {
  return [
    "docker",
    ...["buildx", "build", "--platform", "linux/amd64,linux/arm64", "--target", target],
    ...["--label", `org.opencontainers.image.source=${repository}`],
    ...["--tag", `${registry}/spillway-${target}:${version}`, "--push", "."],
  ];
}

/** They are published in this order, so that nothing is public before what it refers to. */
export const parts: Readonly<Record<string, Part>> = {
  images: { publish: () => [logIn, ...["operator", "sidecar", "example"].map(pushImage)] },
  chart: {
    write: writeChart,
    publish: (folder) => [
      logIn,
      ["helm", "push", join(folder, releaseFiles.chart), `oci://${registry}/charts`],
    ],
  },
  npm: {
    write: packNpmPackages,
    publish: (folder) =>
      Object.values(npmArchives).map((name) => ["npm", "publish", join(folder, name)]),
  },
  wheel: {
    write: writeWheel,
    publish: (folder) => [
      ["pipx", "run", "twine==7.0.0", "upload", join(folder, releaseFiles.wheel)],
    ],
  },
  sbom: { write: writeSbom, publish: () => [] },
  announcement: {
    publish: (folder) => [
      [
        "gh",
        ...["release", "create", `v${version}`, "--verify-tag", "--title", version],
        ...["--notes", `The changes: ${repository}/blob/v${version}/CHANGELOG.md`],
        ...Object.values(releaseFiles).map((name) => join(folder, name)),
      ],
    ],
  },
};
