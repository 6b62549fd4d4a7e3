/**
 * Credentials for the API server, from a pod's service account or from a kubeconfig. They are
 * reloaded every minute, because tokens and certificates rotate.
 */
import { readFile } from "node:fs/promises";
import { isIPv6 } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { ApiError } from "./api-error.ts";

export type TlsOptions = Pick<
  ConnectionOptions,
  "ca" | "cert" | "key" | "pfx" | "passphrase" | "rejectUnauthorized" | "servername"
>;

/** The current credentials for a request and its connection. */
export interface ResolvedCredentials {
  /** Headers of every request: authorization, impersonation. */
  readonly headers: Readonly<Record<string, string>>;
  readonly tls: TlsOptions;
}

/** The address of the API server, and how to authenticate to it. */
export interface Credentials {
  /** Base address, for example `https://10.0.0.1:443`. */
  readonly server: string;
  /** The HTTP proxy to use, if any. */
  readonly proxy?: string | undefined;
  /** The name of the kubeconfig's context. */
  readonly context?: string;
  /** Namespace of the pod or of the kubeconfig's context. */
  readonly namespace: string | undefined;
  /**
   * Loads the parts that can rotate.
   * @throws {ApiError} `CREDENTIALS_INVALID`
   */
  resolve(): Promise<ResolvedCredentials>;
}

/**
 * The uid of the ServiceAccount in the bearer token, or undefined for other credentials. The token
 * is not verified here: the API server does that.
 *
 * Source: Kubernetes, "Managing Service Accounts", bound tokens.
 */
export function accountUidOf({ headers }: ResolvedCredentials): string | undefined {
  const [, payload = ""] = (headers["authorization"] ?? "").split(".");
  try {
    const claims: unknown = JSON.parse(Buffer.from(payload, "base64url").toString());
    const uid = memberOf(memberOf(memberOf(claims, "kubernetes.io"), "serviceaccount"), "uid");
    return typeof uid === "string" ? uid : undefined;
  } catch {
    return undefined;
  }
}

function memberOf(value: unknown, name: string): unknown {
  return new Map<string, unknown>(Object.entries(value ?? {})).get(name);
}

/** Where a pod finds its service account. */
export interface InClusterOptions {
  /** Value of `KUBERNETES_SERVICE_HOST`. */
  readonly host: string;
  /** Value of `KUBERNETES_SERVICE_PORT`. */
  readonly port: string;
  /** Folder of `token`, `ca.crt`, `namespace`. @default where the kubelet mounts it */
  readonly folder?: string;
}

const serviceAccountFolder = "/var/run/secrets/kubernetes.io/serviceaccount";

async function readText(path: string): Promise<string> {
  try {
    return await readFile(path, "utf8");
  } catch (cause) {
    const message = `service account: ${path} cannot be read; is its token mounted?`;
    throw new ApiError("CREDENTIALS_INVALID", message, { cause });
  }
}

/**
 * The credentials of a pod. Needs nothing but Node: no client library is loaded.
 * @throws {ApiError} `CREDENTIALS_INVALID` for a missing file.
 */
export async function inClusterCredentials(options: InClusterOptions): Promise<Credentials> {
  const { host, port, folder = serviceAccountFolder } = options;
  const namespace = (await readText(`${folder}/namespace`)).trim();
  return {
    server: `https://${isIPv6(host) ? `[${host}]` : host}:${port}`,
    namespace,
    async resolve() {
      const [token, ca] = await Promise.all([
        readText(`${folder}/token`),
        readText(`${folder}/ca.crt`),
      ]);
      return { headers: { authorization: `Bearer ${token.trim()}` }, tls: { ca } };
    },
  };
}
