/** The command-line arguments of the discovery agent. `discovery-agent.ts` documents them. */
import { isIP } from "node:net";
import { parseArgs } from "node:util";
import type { MulticastSettings } from "../peers/multicast/index.ts";
import type { LogLevel } from "../../runtime/index.ts";

export interface AgentArguments {
  readonly logLevel: LogLevel;
  /** "HOST:PORT" of the operator's control listener. */
  readonly control: string;
  /** The pod's projected ServiceAccount token. */
  readonly tokenFile: string;
  /** The PEM of the CAs that were injected into the pod. */
  readonly trustBundlePem: string;
  /** The folder that stores the certificate across restarts. */
  readonly stateFolder: string;
  /** The host's address, to which both listeners are bound. */
  readonly hostIp: string;
  /** The port for sidecars. 0 picks a free one. */
  readonly port: number;
  /** The port for probes and metrics. 0 picks a free one. */
  readonly adminPort: number;
  /** The multicast group and the interfaces on which to join it. */
  readonly multicast: MulticastSettings;
}

const logLevels: readonly LogLevel[] = ["trace", "debug", "info", "warn", "error", "fatal"];

const options = {
  control: { type: "string" },
  "token-file": { type: "string" },
  "trust-bundle-pem": { type: "string" },
  "state-folder": { type: "string" },
  "host-ip": { type: "string" },
  port: { type: "string", default: "17081" },
  "admin-port": { type: "string", default: "17082" },
  group: { type: "string" },
  "group-port": { type: "string", default: "7077" },
  interfaces: { type: "string", default: "" },
  "skip-interfaces": { type: "string", default: "" },
  "log-level": { type: "string", default: "info" },
} as const;

type Values = ReturnType<typeof parse>["values"];

/** @throws {TypeError} naming the invalid argument, its value and what is allowed. */
export function readAgentArguments(
  args: readonly string[] = process.argv.slice(2),
): AgentArguments {
  const { values } = parse(args);
  const hostIp = required(values, "host-ip");
  if (isIP(hostIp) === 0) throw new TypeError(`--host-ip must be an IP address; it is ${hostIp}`);
  const logLevel = logLevels.find((level) => level === values["log-level"]);
  if (logLevel === undefined) {
    throw new TypeError(`--log-level must be one of ${logLevels.join(", ")}`);
  }
  return {
    logLevel,
    control: controlOf(values),
    tokenFile: required(values, "token-file"),
    trustBundlePem: required(values, "trust-bundle-pem"),
    stateFolder: required(values, "state-folder"),
    hostIp,
    port: portOf(values, "port"),
    adminPort: portOf(values, "admin-port"),
    multicast: {
      group: values.group,
      port: portOf(values, "group-port"),
      interfaces: values.interfaces.split(",").filter((name) => name !== ""),
      skipInterfaces: values["skip-interfaces"],
    },
  };
}

function parse(args: readonly string[]) {
  return parseArgs({ args: [...args], options });
}

function required(
  values: Values,
  name: "control" | "token-file" | "trust-bundle-pem" | "state-folder" | "host-ip",
): string {
  const value = values[name];
  if (value !== undefined && value !== "") return value;
  throw new TypeError(`--${name} is needed`);
}

function controlOf(values: Values): string {
  const text = required(values, "control");
  const port = Number(/:(\d{1,5})$/.exec(text)?.[1]);
  if (/^[^\s/]+:\d+$/.test(text) && port >= 1 && port <= 65_535) return text;
  throw new TypeError(`--control must be HOST:PORT; it is ${text}`);
}

function portOf(values: Values, name: "port" | "admin-port" | "group-port"): number {
  const port = Number(values[name]);
  if (/^\d{1,5}$/.test(values[name]) && port <= 65_535) return port;
  throw new TypeError(`--${name} must be 0 to 65535; it is ${values[name]}`);
}
