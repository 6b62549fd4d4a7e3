/**
 * Runs publish.ts as its job does: in a tagged checkout that has no packages. Skopeo, Helm, cosign,
 * npm and the registry for images are real. A local key replaces keyless signing, and stubs replace
 * the registry of npm, uv and gh.
 */
import { execFile, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { appendFileSync, cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import manifest from "../../../package.json" with { type: "json" };
import {
  allFiles,
  checksumsOf,
  imageArchives,
  npmArchives,
  releaseFiles,
} from "../../../tools/release/files.ts";
import { blocksUnder } from "../../chart/helm/page-commands.ts";
import { eventually } from "../../support/eventually.ts";
import { reservePort } from "../../support/ports.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { top } from "../../tidy/tree.ts";

vi.setConfig({ testTimeout: 300_000 });

const { version } = manifest;

/** Runs a script for bash in the test's folder. @returns its standard output. */
type Shell = (script: string) => Promise<string>;

/** The empty lists of services and of roots keep cosign from calling Sigstore. */
const stubs = {
  cosign: `PATH=\${PATH#*:} root=--trusted-root=$HOME/root.json
case $1 in
  sign) exec cosign "$@" --key ~/cosign.key --signing-config ~/services.json $root ;;
  verify) exec cosign verify "$2" $3 $4 --key ~/cosign.pub --insecure-ignore-tlog $root ;;
  *) exec cosign "$@" ;;
esac`,
  uv: "[ ! -e ~/pypi-is-down ]",
  gh: 'echo "$@" >~/announced',
};

/** The user `ann` has the password `hush`. */
const users = "ann:$2y$04$/jZ8ZkG3.A11fDv6iW9.0.qRRBmNOhqitRPzO7Wnik43KvkZjYa4G\n";

async function startImageRegistry(home: string, host: string, shell: Shell): Promise<void> {
  await shell(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=it \
    -addext subjectAltName=IP:127.0.0.1 -keyout tls.key -out tls.crt`);
  const config = {
    version: "0.1",
    storage: { inmemory: {} },
    auth: { htpasswd: { realm: "test", path: "users" } },
    http: { addr: host, tls: { certificate: "tls.crt", key: "tls.key" } },
  };
  writeFileSync(join(home, "users"), users);
  writeFileSync(join(home, "registry.yaml"), JSON.stringify(config));
  const server = spawn("docker-registry", ["serve", "registry.yaml"], {
    cwd: home,
    stdio: "ignore",
  });
  onTestFinished(() => void server.kill());
  await eventually(() => shell(`curl --cacert tls.crt https://${host}/v2/`), { intervalMs: 200 });
}

/** Like the real one, it refuses a second upload. @returns the uploads, by their URL's path. */
async function startNpmRegistry(home: string): Promise<Map<string | undefined, unknown>> {
  const packages = new Map<string | undefined, unknown>();
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const known = packages.get(request.url);
      if (request.method === "GET") response.statusCode = known ? 200 : 404;
      else if (known) response.statusCode = 403;
      else packages.set(request.url, JSON.parse(body));
      response.end(JSON.stringify(known ?? {}));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const address = `//127.0.0.1:${(server.address() as AddressInfo).port}/`;
  writeFileSync(join(home, ".npmrc"), `registry=http:${address}\n${address}:_authToken=hush\n`);
  return packages;
}

/** The real images cannot be built here, so each archive gets two platforms with one file. */
async function writeFiles(home: string, shell: Shell): Promise<void> {
  await shell(`node ${top}/tools/release/main.ts --dry-run --out release chart`);
  const buildah = "buildah --root ~/store --runroot ~/run --storage-driver vfs";
  await shell(`mkdir image; printf 'FROM scratch\\nCOPY Dockerfile /\\n' >image/Dockerfile`);
  for (const [target, archive] of Object.entries(imageArchives)) {
    await shell(`${buildah} bud --isolation chroot --platform linux/amd64,linux/arm64 \
        --label target=${target} --manifest ${target} image
      ${buildah} manifest push --all ${target} oci-archive:release/${archive}`);
  }
  for (const [name, archive] of Object.entries(npmArchives)) {
    await shell(`mkdir -p package; echo '${JSON.stringify({ name, version })}' >package/package.json
      tar -czf release/${archive} package`);
  }
  const release = join(home, "release");
  for (const name of [releaseFiles.wheel, releaseFiles.sbom])
    writeFileSync(join(release, name), "");
  writeFileSync(join(release, releaseFiles.checksums), checksumsOf(release).join(""));
}

async function prepare() {
  const home = temporaryFolder();
  const host = `127.0.0.1:${await reservePort()}`;
  const env = {
    HOME: home,
    PATH: [join(home, "bin"), dirname(process.execPath), process.env["PATH"]].join(":"),
    SSL_CERT_FILE: join(home, "tls.crt"),
    COSIGN_PASSWORD: "",
    REGISTRY_USER: "ann",
    REGISTRY_PASSWORD: "hush",
    REGISTRY: `${host}/ours`,
    REPOSITORY: "https://localhost/ours",
    VERSION: version,
  };
  const shell: Shell = async (script) =>
    (await promisify(execFile)("bash", ["-ec", script], { cwd: home, env })).stdout;
  mkdirSync(join(home, "bin"));
  for (const [name, script] of Object.entries(stubs)) {
    writeFileSync(join(home, "bin", name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
  for (const path of ["package.json", "tools/release", "runtime"]) {
    cpSync(join(top, path), join(home, "checkout", path), { recursive: true });
  }
  writeFileSync(
    join(home, "checkout/tools/release/destination.ts"),
    `export const registry = "${env.REGISTRY}", repository = "${env.REPOSITORY}";`,
  );
  await shell(`cosign generate-key-pair
    cosign signing-config create --out services.json; cosign trusted-root create --out root.json
    cd checkout; git init; git add .
    git -c user.name=ann -c user.email=ann@localhost commit -qm release; git tag v${version}`);
  await startImageRegistry(home, host, shell);
  await writeFiles(home, shell);
  return { home, shell, packages: await startNpmRegistry(home) };
}

const publish = "node checkout/tools/release/publish.ts release";
const chartManifest = "skopeo inspect --raw docker://$REGISTRY/charts/spillway:$VERSION";

test("the files are published and signed unchanged, also after a failure", async () => {
  const { home, shell, packages } = await prepare();
  const [verify = "false"] = blocksUnder("SECURITY.md", "Verify a release", "sh");
  writeFileSync(join(home, "pypi-is-down"), "");
  await expect(shell(publish)).rejects.toThrow(/uv publish .*\nThe release has stopped/);
  await expect(shell("cat announced")).rejects.toThrow();
  const chartBefore = await shell(chartManifest);

  rmSync(join(home, "pypi-is-down"));
  // A second download gives the files another time.
  await shell(`touch -d tomorrow release/*; ${publish}; ${verify}`);
  expect(await shell(chartManifest)).toBe(chartBefore);
  await shell(`helm pull oci://$REGISTRY/charts/spillway --version $VERSION
    cmp spillway-$VERSION.tgz release/${releaseFiles.chart}`);
  for (const [target, archive] of Object.entries(imageArchives)) {
    const image = `$REGISTRY/spillway-${target}`;
    const index = await shell(`skopeo inspect --raw docker://${image}:$VERSION`);
    expect(index).toBe(await shell(`skopeo inspect --raw oci-archive:release/${archive}`));
    const { manifests } = JSON.parse(index) as { manifests: { digest: string }[] };
    expect(manifests).toHaveLength(2);
    for (const { digest } of manifests) await shell(`cosign verify ${image}@${digest}`);
  }
  for (const [name, archive] of Object.entries(npmArchives)) {
    const sum = createHash("sha1").update(readFileSync(join(home, "release", archive)));
    const versions = { [version]: { dist: { shasum: sum.digest("hex") } } };
    expect(packages.get(`/${name}`)).toMatchObject({ versions });
  }
  expect((await shell("cat announced")).match(/(?<=\/release\/)\S+/g)).toEqual(allFiles);

  // Somebody moves a tag to another image.
  await shell(`skopeo copy --all oci-archive:release/${imageArchives.example} \
    docker://$REGISTRY/spillway-sidecar:$VERSION`);
  await expect(shell(verify)).rejects.toThrow(/no signatures found/);
  // That image has a valid signature, but not for this name.
  const example = "cosign verify $REGISTRY/spillway-example:$VERSION -a name=spillway-";
  await shell(`${example}example`);
  await expect(shell(`${example}sidecar`)).rejects.toThrow(/annotation/);
});

test("nothing is published if a file has changed, is missing, or configures npm", async () => {
  const { home, shell } = await prepare();
  const release = join(home, "release");
  const own = { name: "spillway", version, publishConfig: { "strict-ssl": false } };
  writeFileSync(join(home, "package/package.json"), JSON.stringify(own));
  await shell(`tar -czf release/${npmArchives.spillway} package`);
  writeFileSync(join(release, releaseFiles.checksums), checksumsOf(release).join(""));
  await expect(shell(publish)).rejects.toThrow(/has a publishConfig/);
  const wheel = join(release, releaseFiles.wheel);
  appendFileSync(wheel, "more");
  await expect(shell(publish)).rejects.toThrow(/SHA256SUMS lacks .*\.whl/);
  rmSync(wheel);
  await expect(shell(publish)).rejects.toThrow(/release lacks .*\.whl/);
  const catalog = "curl -f --cacert tls.crt -u ann:hush https://$(dirname $REGISTRY)/v2/_catalog";
  expect(JSON.parse(await shell(catalog))).toEqual({ repositories: [] });
});
