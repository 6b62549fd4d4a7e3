import {
  ApiError,
  type Credentials,
  type KubeconfigOptions,
} from "../../operator/kubernetes/index.ts";
import { CodedError } from "../../runtime/pure/coded-error.ts";
import { withAimedCommands } from "./aimed-commands.ts";

export type ClusterErrorCode =
  /** No kubeconfig names a cluster. */
  | "NO_KUBECONFIG"
  /** A kubeconfig exists but cannot be used. */
  | "KUBECONFIG_INVALID"
  /** The API server does not respond. */
  | "UNREACHABLE"
  /** The API server does not accept the credentials. */
  | "UNAUTHORIZED"
  /** A permission is missing. */
  | "FORBIDDEN"
  /** The namespace does not exist. */
  | "NO_NAMESPACE"
  /** The CRDs are not installed. */
  | "NOT_INSTALLED"
  /** The injection ConfigMap does not exist. */
  | "NO_SETTINGS"
  /** There is no Demand of that name. */
  | "UNKNOWN_DEMAND"
  /** No pod with a sidecar is running. */
  | "NO_PODS"
  /** The pod no longer exists. */
  | "POD_GONE"
  /** The pod exists, but nothing in it listens on the port. */
  | "FORWARD_REFUSED"
  /** The port forward could not be opened, or was interrupted. */
  | "FORWARD_FAILED"
  /** A list is too long to read. */
  | "TOO_MANY_OBJECTS"
  /** The API server sent an unexpected response. */
  | "API_FAILED";

/** Codes that apply to all pods, so that trying the next pod is pointless. */
const clusterWideCodes: ReadonlySet<ClusterErrorCode> = new Set([
  "NO_KUBECONFIG",
  "KUBECONFIG_INVALID",
  "UNREACHABLE",
  "UNAUTHORIZED",
  "FORBIDDEN",
]);

/** A failure caused by the user's permissions, kubeconfig or cluster, with its remedy. */
export class ClusterError extends CodedError<ClusterErrorCode> {
  /** The problem, as a clause without a full stop. */
  readonly text: string;
  /** The remedy, as a sentence. */
  readonly remedy: string;

  constructor(
    code: ClusterErrorCode,
    what: { readonly text: string; readonly remedy: string },
    options?: ErrorOptions,
  ) {
    super(code, `${what.text}. ${what.remedy}`, options);
    this.text = what.text;
    this.remedy = what.remedy;
  }

  /** The same error, with a remedy whose commands go to this cluster. */
  aimedAt(kubeconfig: KubeconfigOptions): ClusterError {
    const remedy = withAimedCommands(this.remedy, kubeconfig);
    return new ClusterError(this.code, { text: this.text, remedy }, { cause: this.cause });
  }

  get appliesToAllPods(): boolean {
    return clusterWideCodes.has(this.code);
  }
}

export function isForbidden(error: unknown): error is ClusterError {
  return error instanceof ClusterError && error.code === "FORBIDDEN";
}

/**
 * Matches `User "x" cannot list resource "pods" in API group "" in the namespace "y"`, which is the
 * wording of every API server. Source: k8s.io/apiserver, `responsewriters.forbiddenMessage`.
 */
const forbidden = new RegExp(
  'User "([^"]*)" cannot (\\S+) resource "([^"]+)" in API group "([^"]*)"' +
    '(?: in the namespace "([^"]*)")?',
);

/** An RBAC permission. */
export interface Permission {
  readonly user: string;
  readonly verb: string;
  /** Includes the subresource: `pods/portforward`. */
  readonly resource: string;
  readonly group: string;
  /** Undefined means cluster-wide. */
  readonly namespace: string | undefined;
}

/**
 * An error that names the missing permission.
 * @param serverMessage The API server's message.
 * @param likely The permission to name if that message names none.
 */
export function forbiddenError(serverMessage: string, likely?: Permission): ClusterError {
  const permission = permissionIn(serverMessage) ?? likely;
  if (permission === undefined) {
    const remedy = "Ask the administrator of the cluster for the permission.";
    return new ClusterError("FORBIDDEN", {
      text: `the API server refuses: ${serverMessage}`,
      remedy,
    });
  }
  const { user, verb, resource, group, namespace } = permission;
  const where = namespace === undefined ? "in the whole cluster" : `in namespace ${namespace}`;
  const [plain = "", subresource] = resource.split("/");
  const inGroup = (name: string): string => (group === "" ? name : `${name}.${group}`);
  const check = [
    `kubectl auth can-i ${verb} ${inGroup(plain)}`,
    ...(subresource === undefined ? [] : [`--subresource=${subresource}`]),
    ...(namespace === undefined ? [] : [`-n ${namespace}`]),
  ].join(" ");
  return new ClusterError("FORBIDDEN", {
    text: `${user} may not ${verb} ${inGroup(resource)} ${where}`,
    remedy: `Ask the administrator of the cluster for a role that allows it. To test it: ${check}`,
  });
}

/** Whether RBAC refused a request. An admission policy or a quota responds with 403 too. */
export function isMissingPermission({ code, message }: ApiError): boolean {
  return code === "FORBIDDEN" && permissionIn(message) !== undefined;
}

function permissionIn(serverMessage: string): Permission | undefined {
  const [, user, verb, resource, group = "", namespace] = forbidden.exec(serverMessage) ?? [];
  if (user === undefined || verb === undefined || resource === undefined) return undefined;
  return { user, verb, resource, group, namespace };
}

/** The way to the API server. */
type Route = Pick<Credentials, "server"> & { readonly proxyHost?: string | undefined };

/** Converts an error of the API client. Any other error is rethrown. */
export function toClusterError(error: unknown, route: Route): ClusterError {
  if (error instanceof ClusterError) return error;
  if (!(error instanceof ApiError)) throw error;
  const { message } = error;
  const cause = { cause: error };
  switch (error.code) {
    case "CREDENTIALS_MISSING":
      return new ClusterError(
        "NO_KUBECONFIG",
        { text: message, remedy: "Set --kubeconfig to the file that kubectl uses." },
        cause,
      );
    case "CREDENTIALS_INVALID":
      return new ClusterError(
        "KUBECONFIG_INVALID",
        { text: message, remedy: "Correct it, or choose another one with --kubeconfig." },
        cause,
      );
    case "UNREACHABLE":
    case "TIMEOUT":
      return unreachable(route, message, cause);
    case "UNAUTHORIZED":
      return unauthorized(cause);
    case "FORBIDDEN":
      return forbiddenError(message);
    default:
      return new ClusterError(
        "API_FAILED",
        {
          text: `the API server answered: ${message}`,
          remedy: "Try again. If it happens again, read the log of the API server.",
        },
        cause,
      );
  }
}

/** An error for an API server that does not respond. With a proxy, either can be the cause. */
export function unreachable(
  { server, proxyHost }: Route,
  reason: string,
  options?: ErrorOptions,
): ClusterError {
  const through = proxyHost === undefined ? "" : ` through the proxy ${proxyHost}`;
  const text = `the API server ${server} does not answer${through}: ${reason}`;
  const remedy =
    proxyHost === undefined
      ? "Check that the cluster runs, and that the kubeconfig has its address."
      : "Check proxy-url in the kubeconfig or HTTPS_PROXY, and that the proxy can reach the cluster.";
  return new ClusterError("UNREACHABLE", { text, remedy }, options);
}

export function unauthorized(options?: ErrorOptions): ClusterError {
  const text = "the API server does not accept the credentials of the kubeconfig";
  const remedy = "Log in again. To see who you are: kubectl auth whoami";
  return new ClusterError("UNAUTHORIZED", { text, remedy }, options);
}
