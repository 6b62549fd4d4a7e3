/** The operator's configuration. Arguments and environment variables are read only here. */
import { hostname } from "node:os";
import { isIP, isIPv6 } from "node:net";
import { parseArgs } from "node:util";
import { type InjectionMode, injectionModes, ownObjects } from "./manifests/index.ts";
import { namespaceQuotaPercent } from "../resources/index.ts";
import { type LogLevel, parseDuration } from "../runtime/index.ts";
import { errorMessage } from "../runtime/error-message.ts";

export interface OperatorConfig {
  /** The namespace of the operator, and of its Lease, Secret and ConfigMap. */
  readonly namespace: string;
  /** Identifies this process in events. */
  readonly podName: string;
  /** The address at which sidecars reach this process. */
  readonly podIp: string;
  /** The cluster that its CA issues certificates for, `[-a-z0-9.]{1,63}`. */
  readonly clusterId: string;
  /** Port of the control stream. */
  readonly controlPort: number;
  /** Port of `/healthz`, `/readyz` and `/metrics`. */
  readonly healthPort: number;
  /** How pods get a sidecar in this installation. */
  readonly injection: InjectionMode;
  /** Port of the admission webhook. Used only if `injection` is `webhook`. */
  readonly webhookPort: number;
  /** At most `maxWatchNamespaces`. An empty list means all namespaces. */
  readonly watchNamespaces: readonly string[];
  /** The share of the operator's memory that one namespace may use. */
  readonly namespaceQuotaPercent: number;
  /** Undefined if the installation has no discovery agents. */
  readonly discoveryAgentNamespace: string | undefined;
  readonly lease: LeaseConfig;
  readonly logLevel: LogLevel;
  readonly apiServer: ApiServerConfig;
}

/** The Lease for leader election. */
export interface LeaseConfig {
  readonly name: string;
  readonly leaseDurationMs: number;
  readonly renewDeadlineMs: number;
  readonly retryPeriodMs: number;
}

/** How to reach the API server: with a kubeconfig, or with what the kubelet gives a pod. */
export type ApiServerConfig =
  | { readonly from: "kubeconfig"; readonly path: string }
  | {
      readonly from: "pod";
      readonly host: string;
      readonly port: string;
      /** Folder of `token`, `ca.crt` and `namespace`. @default where the kubelet mounts it */
      readonly folder?: string;
    };

/** An invalid configuration. The message names the option, its value and what is allowed. */
export class ConfigError extends Error {
  override readonly name = "ConfigError";
  readonly code = "CONFIG_INVALID";
}

const logLevels: readonly LogLevel[] = ["trace", "debug", "info", "warn", "error", "fatal"];

/** Source: Kubernetes, "Object Names and IDs": an RFC 1123 label. */
const namespacePattern = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;

/** Each namespace needs five watches, and each watch has its own connection. */
export const maxWatchNamespaces = 24;

const options = {
  namespace: { type: "string" },
  "pod-name": { type: "string" },
  "pod-ip": { type: "string" },
  "cluster-id": { type: "string", default: "cluster" },
  "control-port": { type: "string", default: "17079" },
  "health-port": { type: "string", default: "17078" },
  injection: { type: "string", default: "webhook" },
  "webhook-port": { type: "string", default: "9443" },
  "watch-namespaces": { type: "string", default: "" },
  "namespace-quota-percent": { type: "string", default: String(namespaceQuotaPercent.default) },
  "discovery-agent-namespace": { type: "string" },
  lease: { type: "string", default: ownObjects.lease },
  "lease-duration": { type: "string", default: "15s" },
  "renew-deadline": { type: "string", default: "10s" },
  "retry-period": { type: "string", default: "2s" },
  kubeconfig: { type: "string" },
  "service-account-folder": { type: "string" },
  "log-level": { type: "string", default: "info" },
} as const;

type Values = ReturnType<typeof parse>;
type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Reads the configuration. A flag overrides the corresponding environment variable:
 * `POD_NAMESPACE`, `POD_NAME`, `POD_IP` (downward API), `KUBERNETES_SERVICE_HOST` and `…_PORT`.
 * @throws {ConfigError}
 */
export function readConfig(
  args: readonly string[] = process.argv.slice(2),
  environment: Environment = process.env,
): OperatorConfig {
  const values = parse(args);
  const namespace = values.namespace ?? environment.POD_NAMESPACE;
  const podIp = values["pod-ip"] ?? environment.POD_IP;
  return {
    namespace: matching(namespace, namespacePattern, {
      option: "--namespace (or POD_NAMESPACE)",
      expected: "the namespace that the operator runs in",
    }),
    podName: values["pod-name"] ?? environment.POD_NAME ?? hostname(),
    podIp: parsePodIp(podIp),
    clusterId: matching(values["cluster-id"], /^[-a-z0-9.]{1,63}$/, {
      option: "--cluster-id",
      expected: "1 to 63 of a-z, 0-9, - and .",
    }),
    controlPort: parsePort(values, "control-port"),
    healthPort: parsePort(values, "health-port"),
    injection: parseInjection(values.injection),
    webhookPort: parsePort(values, "webhook-port"),
    watchNamespaces: parseWatchNamespaces(values["watch-namespaces"]),
    namespaceQuotaPercent: parseQuotaPercent(values["namespace-quota-percent"]),
    discoveryAgentNamespace: parseDiscoveryAgentNamespace(values["discovery-agent-namespace"]),
    lease: parseLease(values),
    logLevel: parseLogLevel(values["log-level"]),
    apiServer: apiServerOf(values, environment),
  };
}

/** The wildcard address of the pod's IP family. */
export function wildcardAddress({ podIp }: Pick<OperatorConfig, "podIp">): string {
  return isIPv6(podIp) ? "::" : "0.0.0.0";
}

/** The `HOST:PORT` at which sidecars reach an operator. It is also its identity in the Lease. */
export function controlAddressOf(config: Pick<OperatorConfig, "podIp" | "controlPort">): string {
  const { podIp, controlPort } = config;
  return `${isIPv6(podIp) ? `[${podIp}]` : podIp}:${controlPort.toString()}`;
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options }).values;
  } catch (cause) {
    throw new ConfigError(errorMessage(cause), { cause });
  }
}

function matching(
  value: string | undefined,
  pattern: RegExp,
  { option, expected }: { readonly option: string; readonly expected: string },
): string {
  if (value !== undefined && pattern.test(value)) return value;
  throw new ConfigError(`${option} is ${formatValue(value)}. Set it to ${expected}`);
}

function parsePodIp(text: string | undefined): string {
  if (text !== undefined && isIP(text) !== 0) return text;
  throw new ConfigError(
    `--pod-ip (or POD_IP) is ${formatValue(text)}. Set it to the pod's IP address`,
  );
}

function formatValue(value: string | undefined): string {
  return value === undefined ? "missing" : JSON.stringify(value);
}

function parsePort(values: Values, name: "control-port" | "health-port" | "webhook-port"): number {
  const port = Number(values[name]);
  if (/^\d+$/.test(values[name]) && port >= 1 && port <= 65_535) return port;
  throw new ConfigError(
    `--${name} is ${formatValue(values[name])}. Set it to a port from 1 to 65535`,
  );
}

function parseInjection(text: string): InjectionMode {
  const mode = injectionModes.find((it) => it === text);
  if (mode !== undefined) return mode;
  throw new ConfigError(
    `--injection is ${formatValue(text)}. Set it to ${injectionModes.join(" or ")}`,
  );
}

function parseDiscoveryAgentNamespace(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  return matching(text, namespacePattern, {
    option: "--discovery-agent-namespace",
    expected: "the namespace of the discovery agents, or leave it out if there are none",
  });
}

function parseWatchNamespaces(text: string): readonly string[] {
  if (text === "") return [];
  const names = [...new Set(text.split(","))];
  const bad = names.find((name) => !namespacePattern.test(name));
  if (bad !== undefined) {
    throw new ConfigError(
      `--watch-namespaces has ${formatValue(bad)}. Write names of namespaces with commas between them, or leave it out for all`,
    );
  }
  if (names.length > maxWatchNamespaces) {
    throw new ConfigError(
      `--watch-namespaces has ${names.length} names, but at most ${maxWatchNamespaces} are allowed. Leave it out to watch all namespaces`,
    );
  }
  return names;
}

function parseQuotaPercent(text: string): number {
  const { min, max } = namespaceQuotaPercent;
  const percent = Number(text);
  if (percent >= min && percent <= max) return percent;
  throw new ConfigError(
    `--namespace-quota-percent is ${formatValue(text)}. Set it to a number from ${min} to ${max}`,
  );
}

function parseLease(values: Values): LeaseConfig {
  const leaseDurationMs = durationOf(values, "lease-duration");
  const renewDeadlineMs = durationOf(values, "renew-deadline");
  const retryPeriodMs = durationOf(values, "retry-period");
  // The old leader must stop before a new one can start. Source: client-go, leaderelection.
  if (!(leaseDurationMs > renewDeadlineMs && renewDeadlineMs > 1.2 * retryPeriodMs)) {
    throw new ConfigError(
      "--lease-duration must be longer than --renew-deadline, and that longer than 1.2 times --retry-period. For example: 15s, 10s, 2s",
    );
  }
  // Source: Kubernetes API, Lease: `leaseDurationSeconds` is an integer.
  if (leaseDurationMs % 1_000 !== 0) {
    throw new ConfigError(
      `--lease-duration is ${formatValue(values["lease-duration"])}. Set it to whole seconds, such as 15s`,
    );
  }
  return { name: values.lease, leaseDurationMs, renewDeadlineMs, retryPeriodMs };
}

function durationOf(
  values: Values,
  name: "lease-duration" | "renew-deadline" | "retry-period",
): number {
  const parsed = parseDuration(values[name]);
  if (parsed.ok) return parsed.valueMs;
  throw new ConfigError(
    `--${name} is ${formatValue(values[name])}. Set it to a duration such as 15s`,
  );
}

function parseLogLevel(text: string): LogLevel {
  const level = logLevels.find((it) => it === text);
  if (level !== undefined) return level;
  throw new ConfigError(
    `--log-level is ${formatValue(text)}. Set it to one of ${logLevels.join(", ")}`,
  );
}

function apiServerOf(values: Values, environment: Environment): ApiServerConfig {
  const { kubeconfig: path, "service-account-folder": folder } = values;
  if (path !== undefined) return { from: "kubeconfig", path };
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = environment;
  if (host !== undefined && port !== undefined) {
    return { from: "pod", host, port, folder };
  }
  throw new ConfigError(
    "the address of the API server is not known. Outside of a pod, set --kubeconfig FILE. In a pod, Kubernetes sets KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT",
  );
}
