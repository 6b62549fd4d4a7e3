/**
 * Reads and merges kubeconfig files by the rules of kubectl. Those of `@kubernetes/client-node`
 * differ: its last file chooses the cluster, and its errors quote the lines around a mistake.
 *
 * - The first file that has a current context wins, and so does the first cluster, user or context
 *   of each name. Entries of one name are not combined.
 * - A relative path starts at the folder of the file that has it.
 *
 * These files hold secrets, and errors end up in the logs of a CI. So an error names a line's
 * number, a field or an entry, but never a field's value, and it has no `cause`.
 *
 * Source: Kubernetes, "Organizing Cluster Access Using kubeconfig Files".
 */
import { readFileSync } from "node:fs";
import { dirname, resolve, sep } from "node:path";
import { z } from "zod";
import { propertyOf } from "../../runtime/pure/unknown-value.ts";
import { ApiError } from "./api-error.ts";

/** An empty field counts as absent. */
const text = z
  .string()
  .nullish()
  .transform((it) => (it === "" || it === null ? undefined : it));
const texts = z.array(z.string()).nullish();

function schemaIn(folder: string) {
  const path = text.transform((it) => it && resolve(folder, it));
  const cluster = z.object({
    server: text,
    "certificate-authority": path,
    "certificate-authority-data": text,
    "insecure-skip-tls-verify": z.boolean().nullish(),
    "tls-server-name": text,
    "proxy-url": text,
    extensions: z.array(z.object({ name: text, extension: z.unknown().optional() })).nullish(),
  });
  const exec = z.object({
    // A bare name is looked up in PATH.
    command: text.transform((it) => (it?.includes(sep) === true ? resolve(folder, it) : it)),
    args: texts,
    apiVersion: text,
    installHint: text,
    interactiveMode: text,
    provideClusterInfo: z.boolean().nullish(),
    env: z.array(z.object({ name: z.string(), value: text.transform((it) => it ?? "") })).nullish(),
  });
  const user = z.object({
    "client-certificate": path,
    "client-certificate-data": text,
    "client-key": path,
    "client-key-data": text,
    token: text,
    tokenFile: path,
    username: text,
    password: text,
    exec: exec.nullish(),
    "auth-provider": z.looseObject({}).nullish(),
    as: text,
    "as-uid": text,
    "as-groups": texts,
    "as-user-extra": z.record(z.string(), texts).nullish(),
  });
  const context = z.object({ cluster: text, user: text, namespace: text });
  return z.object({
    "current-context": text,
    clusters: listOf(z.object({ name: text, cluster: cluster.nullish() })),
    users: listOf(z.object({ name: text, user: user.nullish() })),
    contexts: listOf(z.object({ name: text, context: context.nullish() })),
  });
}

function listOf<Entry extends { readonly name: string | undefined }>(entry: z.ZodType<Entry>) {
  return z
    .array(entry)
    .refine((list) => new Set(list.map(({ name }) => name)).size === list.length, {
      error: "Two entries have the same name",
    })
    .nullish()
    .transform((list) => list ?? []);
}

/** The content of kubeconfig files. Of several entries with one name, the first counts. */
export type Kubeconfig = z.output<ReturnType<typeof schemaIn>>;
export type ClusterFields = Partial<NonNullable<Kubeconfig["clusters"][number]["cluster"]>>;
export type UserFields = Partial<NonNullable<Kubeconfig["users"][number]["user"]>>;

/** @throws {ApiError} `CREDENTIALS_INVALID` */
export async function readKubeconfigs(paths: readonly string[]): Promise<Kubeconfig> {
  const files = await Promise.all(paths.map(readKubeconfig));
  return {
    "current-context": files.map((it) => it["current-context"]).find((it) => it !== undefined),
    clusters: files.flatMap(({ clusters }) => clusters),
    users: files.flatMap(({ users }) => users),
    contexts: files.flatMap(({ contexts }) => contexts),
  };
}

async function readKubeconfig(path: string): Promise<Kubeconfig> {
  const parsed = schemaIn(dirname(path)).safeParse((await parseYaml(path)) ?? {});
  if (parsed.success) return parsed.data;
  const issues = parsed.error.issues.map((it) => `${it.path.join(".") || "top"}: ${it.message}`);
  throw invalidKubeconfig(`${path} is not valid (${issues.join("; ")})`);
}

async function parseYaml(path: string): Promise<unknown> {
  // An operator in a pod reads no YAML, so it need not load the parser.
  const { parseAllDocuments } = await import("yaml");
  // The warnings of the parser would quote the file too.
  const options = { merge: true, uniqueKeys: false, logLevel: "silent" } as const;
  const [document] = parseAllDocuments(readNamedFile(path, path).toString(), options);
  const [error] = document?.errors ?? [];
  if (error !== undefined) {
    throw invalidKubeconfig(`${path} is not valid YAML in line ${error.linePos?.[0].line ?? 1}`);
  }
  try {
    return document?.toJS();
  } catch {
    throw invalidKubeconfig(`${path} has a YAML alias that cannot be resolved`);
  }
}

/**
 * @param name What an error calls the file. A key that was pasted in place of a path is a secret.
 * @throws {ApiError} `CREDENTIALS_INVALID`
 */
export function readNamedFile(path: string, name: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw invalidKubeconfig(`${name} cannot be read (${String(propertyOf(error, "code"))})`);
  }
}

export function invalidKubeconfig(message: string): ApiError {
  return new ApiError("CREDENTIALS_INVALID", `kubeconfig: ${message}`);
}
