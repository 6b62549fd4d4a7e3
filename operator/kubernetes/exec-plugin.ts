/**
 * Runs the exec plugin of a kubeconfig as kubectl does. That of `@kubernetes/client-node` sets no
 * `KUBERNETES_EXEC_INFO`, and hides the prompts by which a person signs in.
 *
 * A plugin's command line and its output may hold secrets, so no error quotes them.
 *
 * Source: Kubernetes, "Authenticating", client-go credential plugins.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { RequestOptions } from "node:https";
import { text } from "node:stream/consumers";
import { z } from "zod";
import { propertyOf } from "../../runtime/pure/unknown-value.ts";
import { ApiError } from "./api-error.ts";
import { type ClusterFields, readNamedFile, type UserFields } from "./kubeconfig-files.ts";

const execCredential = z.object({
  status: z.object({
    token: z.string().nullish(),
    clientCertificateData: z.string().nullish(),
    clientKeyData: z.string().nullish(),
    expirationTimestamp: z.string().nullish(),
  }),
});

type Credential = z.output<typeof execCredential>["status"];

/** It is an authenticator for a `KubeConfig`. */
export class ExecPlugin {
  readonly #exec: NonNullable<UserFields["exec"]>;
  readonly #cluster: ClusterFields;
  #credential: Credential | undefined;
  #running: Promise<Credential> | undefined;

  constructor(exec: NonNullable<UserFields["exec"]>, cluster: ClusterFields) {
    this.#exec = exec;
    this.#cluster = cluster;
  }

  isAuthProvider(): boolean {
    return true;
  }

  async applyAuthentication(_user: unknown, options: RequestOptions): Promise<void> {
    const { token, clientCertificateData: cert, clientKeyData: key } = await this.credential();
    if (cert && key) Object.assign(options, { cert, key });
    if (token) options.headers = { ...options.headers, Authorization: `Bearer ${token}` };
  }

  /**
   * Runs the plugin unless its last credential is still valid. Concurrent callers share one run.
   * @throws {ApiError} `CREDENTIALS_INVALID`
   */
  async credential(): Promise<Credential> {
    const last = this.#credential;
    if (last && !(Date.parse(last.expirationTimestamp ?? "") <= Date.now())) return last;
    this.#running ??= this.#run().finally(() => (this.#running = undefined));
    return (this.#credential = await this.#running);
  }

  forget(): void {
    this.#credential = undefined;
  }

  async #run(): Promise<Credential> {
    const { apiVersion, command = "", args, env, interactiveMode, installHint = "" } = this.#exec;
    const interactive = interactiveMode !== "Never" && process.stdin.isTTY === true;
    if (interactiveMode === "Always" && !interactive) {
      throw failure("needs a terminal, because its interactiveMode is Always");
    }
    const cluster = this.#exec.provideClusterInfo ? clusterInfo(this.#cluster) : undefined;
    const info = { apiVersion, kind: "ExecCredential", spec: { interactive, cluster } };
    const own = Object.fromEntries((env ?? []).map(({ name, value }) => [name, value]));
    const child = spawn(command, args ?? [], {
      env: { ...process.env, ...own, KUBERNETES_EXEC_INFO: JSON.stringify(info) },
      stdio: [interactive ? "inherit" : "ignore", "pipe", "inherit"],
    });
    const [output] = await Promise.all([text(child.stdout), once(child, "close")]).catch(
      (error: unknown) => {
        throw failure(`cannot be started (${String(propertyOf(error, "code"))}) ${installHint}`);
      },
    );
    if (child.exitCode !== 0) throw failure(`has ended with ${child.exitCode ?? child.signalCode}`);
    try {
      return execCredential.parse(JSON.parse(output)).status;
    } catch {
      throw failure("has not printed an ExecCredential as JSON");
    }
  }
}

function clusterInfo(cluster: ClusterFields): object {
  const { "certificate-authority": file, extensions, ...fields } = cluster;
  const inFile =
    file && readNamedFile(file, "the file in certificate-authority").toString("base64");
  return {
    ...fields,
    "certificate-authority-data": inFile ?? fields["certificate-authority-data"],
    config: extensions?.find(({ name }) => name === "client.authentication.k8s.io/exec")?.extension,
  };
}

function failure(clause: string): ApiError {
  return new ApiError("CREDENTIALS_INVALID", `no credentials: the exec plugin ${clause.trim()}`);
}
