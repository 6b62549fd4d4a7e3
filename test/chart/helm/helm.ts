/** Runs Helm and renders the chart. */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { parseAllDocuments } from "yaml";
import type { Json } from "../../support/manifests.ts";
import { clusterPrograms } from "../../cluster/programs-folder.ts";
import { top } from "../../tidy/tree.ts";

/** Folder of the chart. */
export const chartFolder = join(top, "helm/spillway");

/** How a run of helm ended. */
export interface HelmRun {
  /** 0 is success. */
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** What helm is run with. */
export interface HelmOptions {
  /** Of the user whose cluster it is; absent: there is no cluster. */
  readonly kubeconfig?: string;
  /** What it reads as `--values -`. */
  readonly values?: object;
}

/** Folders that helm may be in, the first one wins; see test/README.md. */
function helmFolders(): string[] {
  const path = (process.env["PATH"] ?? "").split(delimiter);
  return [...path, clusterPrograms];
}

/** @throws {Error} saying where helm was looked for. */
function helmProgram(): string {
  const { HELM: given } = process.env;
  if (given !== undefined) return given;
  const found = helmFolders()
    .map((folder) => join(folder, "helm"))
    .find((path) => existsSync(path));
  if (found !== undefined) return found;
  throw new Error(
    "the tests of the chart need helm 3.17 or later: put it into the PATH, or set HELM to its path",
  );
}

/** Runs helm to its end, whatever that is; its own settings and caches are left out. */
export async function tryHelm(
  args: readonly string[],
  { kubeconfig, values }: HelmOptions = {},
): Promise<HelmRun> {
  const child = spawn(
    helmProgram(),
    [...args, ...(kubeconfig === undefined ? [] : ["--kubeconfig", kubeconfig])],
    {
      env: {
        PATH: process.env["PATH"],
        HOME: join(tmpdir(), "spillway-helm"),
        KUBECONFIG: kubeconfig ?? "none",
      },
    },
  );
  const said = { stdout: "", stderr: "" };
  // A character may be cut in two by what a pipe holds at once.
  child.stdout.setEncoding("utf8");
  child.stderr.setEncoding("utf8");
  child.stdout.on("data", (part: string) => (said.stdout += part));
  child.stderr.on("data", (part: string) => (said.stderr += part));
  child.stdin.on("error", () => undefined);
  child.stdin.end(values === undefined ? "" : JSON.stringify(values));
  const exitCode = await new Promise<number>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code) => {
      resolve(code ?? 1);
    });
  });
  return { exitCode, ...said };
}

/** Runs helm and expects it to succeed. @returns what it printed. */
export async function helm(args: readonly string[], options: HelmOptions = {}): Promise<string> {
  const { exitCode, stdout, stderr } = await tryHelm(args, options);
  if (exitCode === 0) return stdout;
  throw new Error(`helm ${args.join(" ")} ended with ${String(exitCode)}: ${stderr}${stdout}`);
}

/** What an installation is told, and what its cluster can do. */
export interface Installation {
  readonly values?: object;
  /** APIs of the cluster besides the usual ones, as `GROUP/VERSION/KIND`. */
  readonly apis?: readonly string[];
  /** @default "spillway-system" */
  readonly namespace?: string;
}

function templateArgs({ apis = [], namespace = "spillway-system" }: Installation): string[] {
  // A Helm that was built without its release's flags believes in an old cluster.
  const versions = ["--kube-version=1.36.1", ...apis.flatMap((api) => ["--api-versions", api])];
  return ["template", "spillway", chartFolder, "-n", namespace, "--values", "-", ...versions];
}

/** How `helm template` ends. */
export async function tryTemplate(installation: Installation): Promise<HelmRun> {
  return await tryHelm(templateArgs(installation), { values: installation.values ?? {} });
}

/** @returns the objects that the chart makes, hooks included, as YAML documents. */
export async function rendered(installation: Installation = {}): Promise<string> {
  return await helm(templateArgs(installation), { values: installation.values ?? {} });
}

/** @returns the objects of a text of YAML documents. */
export function objectsOf(text: string): Json[] {
  return parseAllDocuments(text)
    .map((document) => {
      if (document.errors[0] !== undefined) throw document.errors[0];
      return document.toJS();
    })
    .filter((object) => object !== null);
}

/** Names an object among those of an installation. */
export function idOf({ kind, metadata }: Json): string {
  const namespace = metadata.namespace === undefined ? "" : `${String(metadata.namespace)}/`;
  return `${String(kind)} ${namespace}${String(metadata.name)}`;
}
