/**
 * Builds the project's images as OCI archives: with buildah if the scripts of a namespace cluster
 * have made their base image, and otherwise with Docker's buildx.
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { packageVersion } from "../../runtime/process/package-version.ts";
import { clusterCache, clusterScripts } from "../cluster/programs-folder.ts";
import { top } from "../tidy/tree.ts";
import { runProgram } from "./run-program.ts";

/** Targets of the Dockerfile, in the order in which they share layers. */
export const imageTargets = ["sidecar", "operator", "example"] as const;

/** The version that images, chart and package have. */
export const version = packageVersion();

/** A base image that is not there yet has to be made, and npm to be asked. */
const buildTimeoutMs = 15 * 60_000;

/** Stays for the next run. The builder that Docker begins with may not write OCI archives. */
const dockerBuilder = "spillway-images";

/** How an image is built. */
export interface ImageOptions {
  /** Tag. @default the version of the package */
  readonly tag?: string;
  /** Folder with the Dockerfile. @default this tree */
  readonly context?: string;
  /** Takes no layer of an earlier build. @default false */
  readonly fresh?: boolean;
}

/** Builds `spillway-TARGET:TAG`. @param use gets its archive's path; the archive is gone then. */
export function withImage<T>(
  target: (typeof imageTargets)[number],
  use: (archive: string) => T,
  options: ImageOptions = {},
): T {
  const folder = mkdtempSync(join(tmpdir(), "spillway-image-"));
  try {
    const archive = join(folder, `${target}.tar`);
    buildImage(`spillway-${target}:${options.tag ?? version}`, archive, { ...options, target });
    return use(archive);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Builds a Dockerfile whose first `FROM` is Node's image. @param image `NAME:TAG`. */
export function buildImage(
  image: string,
  archive: string,
  {
    target,
    context = top,
    fresh = false,
  }: Omit<ImageOptions, "tag"> & { readonly target?: string },
): void {
  // The kubelet takes a name without a host for one of this registry.
  const name = `docker.io/library/${image}`;
  const flags = [
    ...(target === undefined ? [] : ["--target", target]),
    ...(fresh ? ["--no-cache"] : []),
  ];
  if (existsSync(join(clusterCache, "images/node-26.tar"))) {
    const script = join(clusterScripts, "build-image.sh");
    // Without a registry, the scripts make a base image with this name.
    const base = ["--from", "node:26-trixie-slim"];
    const args = [context, name, archive, ...flags, ...base, "--timestamp", "0"];
    runProgram(script, args, { timeoutMs: buildTimeoutMs });
  } else {
    buildByDocker([...flags, context], { name, archive });
  }
}

/** `docker save` would write layers as they lie, and `docker build` leaves files their times. */
function buildByDocker(
  args: readonly string[],
  { name, archive }: { readonly name: string; readonly archive: string },
): void {
  if (!hasDockerBuilder()) {
    const own = ["--name", dockerBuilder, "--driver", "docker-container"];
    runProgram("docker", ["buildx", "create", ...own]);
  }
  // With a provenance the archive would be an index of two, and each build another one.
  const same = ["--build-arg", "SOURCE_DATE_EPOCH=0", "--provenance=false", "--sbom=false"];
  const output = `type=oci,dest=${archive},name=${name},rewrite-timestamp=true`;
  const build = ["buildx", "build", "--builder", dockerBuilder, ...same, "--output", output];
  runProgram("docker", [...build, ...args], { timeoutMs: buildTimeoutMs });
}

function hasDockerBuilder(): boolean {
  try {
    runProgram("docker", ["buildx", "inspect", dockerBuilder]);
    return true;
  } catch {
    return false;
  }
}
