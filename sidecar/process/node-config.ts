/**
 * Parses a NodeConfig from YAML (the protobuf JSON mapping) and validates its names, listeners,
 * peers and counts. Its resources are validated when they are applied (`resources.ts`).
 */
import { createHash } from "node:crypto";
import { isIP } from "node:net";
import type { JsonValue } from "@bufbuild/protobuf";
import { LineCounter, parseDocument } from "yaml";
import {
  type NodeConfig,
  NodeConfigSchema,
  type SocketAddress,
} from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import {
  checkCount,
  checkName,
  checkUnique,
  type ConfigFailure,
  failureOf,
} from "./config-checks.ts";
import { decodeJson } from "../contract/decode-json.ts";

/** The limits of a NodeConfig. */
export const nodeConfigLimits = {
  resources: 3_000,
  descriptorSets: 1_000,
  descriptorSetBytes: 256 * 1024,
  staticPeers: 1_000,
  /** Linux's `sun_path` holds 108 bytes, including the terminating zero. */
  socketPathBytes: 107,
  fileBytes: 16 * 1024 * 1024,
} as const;

/** A valid configuration, or its first problem. */
export type ConfigResult =
  | { readonly ok: true; readonly value: NodeConfig }
  | { readonly ok: false; readonly failure: ConfigFailure };

export type { ConfigFailure };

/** Parses and validates YAML, which includes JSON. */
export function parseNodeConfig(text: string): ConfigResult {
  if (text.length > nodeConfigLimits.fileBytes) {
    return fail("", "is too long", `${text.length} bytes`, `${nodeConfigLimits.fileBytes} bytes`);
  }
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, maxAliasCount: 100 } as object);
  const syntaxError = document.errors[0];
  if (syntaxError !== undefined) {
    const { line } = lines.linePos(syntaxError.pos[0]);
    return { ok: false, failure: { fieldPath: "", rule: syntaxError.message, line } };
  }
  const json = document.toJS() as JsonValue;
  const decoded = decodeJson(NodeConfigSchema, json);
  const result: ConfigResult = decoded.ok
    ? checkNodeConfig(decoded.value)
    : { ok: false, failure: decoded.failure };
  if (result.ok) {
    return result;
  }
  const line = lineOf(document, lines, result.failure.fieldPath);
  return line === undefined ? result : { ok: false, failure: { ...result.failure, line } };
}

/** Validates a NodeConfig that is already decoded. */
export function checkNodeConfig(config: NodeConfig): ConfigResult {
  const failure =
    checkName("clusterId", config.clusterId, /^[-a-z0-9.]{1,63}$/) ??
    checkName("namespace", config.namespace, /^[-a-z0-9]{1,63}$/) ??
    checkName("nodeId", config.nodeId, /^[-A-Za-z0-9.]{1,63}$/) ??
    checkListeners(config) ??
    checkStaticPeers(config) ??
    checkAdvertised(config) ??
    checkDescriptorSets(config) ??
    checkCount("resources", config.resources, nodeConfigLimits.resources);
  return failure === undefined ? { ok: true, value: config } : { ok: false, failure };
}

function checkListeners(config: NodeConfig): ConfigFailure | undefined {
  const listeners = config.listeners;
  return (
    checkSocket("listeners.appSocket", listeners?.appSocket) ??
    checkSocket("listeners.opsSocket", listeners?.opsSocket) ??
    checkSocket("listeners.redisSocket", listeners?.redisSocket) ??
    checkPort("listeners.peer.port", listeners?.peer) ??
    checkPort("listeners.admin.port", listeners?.admin)
  );
}

function checkSocket(path: string, socket = ""): ConfigFailure | undefined {
  const bytes = Buffer.byteLength(socket);
  if (bytes <= nodeConfigLimits.socketPathBytes) return undefined;
  const allowed = `${nodeConfigLimits.socketPathBytes} bytes`;
  return failureOf(path, "is too long", `${bytes} bytes`, allowed);
}

function checkPort(path: string, address: SocketAddress | undefined): ConfigFailure | undefined {
  const port = address?.port ?? 0;
  return port > 65_535 ? failureOf(path, "is not a port", String(port), "0 to 65535") : undefined;
}

function checkStaticPeers(config: NodeConfig): ConfigFailure | undefined {
  const peers = config.discovery?.staticPeers ?? [];
  return checkUnique("discovery.staticPeers", peers, nodeConfigLimits.staticPeers, {
    nameOf: (peer) => peer.nodeId,
    nameField: "nodeId",
    check: (peer, path) =>
      checkName(`${path}.nodeId`, peer.nodeId, /^[-A-Za-z0-9.]{1,63}$/) ??
      (peer.host === "" ? failureOf(`${path}.host`, "is missing") : undefined) ??
      (peer.port === 0 || peer.port > 65_535
        ? failureOf(`${path}.port`, "is not a port", String(peer.port), "1 to 65535")
        : undefined),
  });
}

/** Only IP addresses are allowed, because peers do not resolve host names from announcements. */
function checkAdvertised({ discovery }: NodeConfig): ConfigFailure | undefined {
  const addresses = discovery?.advertiseAddresses ?? [];
  const index = addresses.findIndex((address) => isIP(address) === 0);
  if (index === -1) return undefined;
  return failureOf(
    `discovery.advertiseAddresses[${index}]`,
    "is not an IP address",
    addresses[index],
  );
}

function checkDescriptorSets(config: NodeConfig): ConfigFailure | undefined {
  return checkUnique("descriptorSets", config.descriptorSets, nodeConfigLimits.descriptorSets, {
    nameOf: (set) => set.hash,
    nameField: "hash",
    check: (set, path) => {
      const bytes = set.content.length;
      if (bytes > nodeConfigLimits.descriptorSetBytes) {
        const allowed = `${nodeConfigLimits.descriptorSetBytes} bytes`;
        return failureOf(`${path}.content`, "is too long", `${bytes} bytes`, allowed);
      }
      const hash = createHash("sha256").update(set.content).digest("hex");
      return hash === set.hash
        ? undefined
        : failureOf(`${path}.hash`, "is not the SHA-256 of content", set.hash, hash);
    },
  });
}

function fail(fieldPath: string, rule: string, value: string, allowed: string): ConfigResult {
  return { ok: false, failure: failureOf(fieldPath, rule, value, allowed) };
}

/** The line of the deepest part of the path that exists in the document. */
function lineOf(
  document: ReturnType<typeof parseDocument>,
  lines: LineCounter,
  fieldPath: string,
): number | undefined {
  const keys = fieldPath
    .split(/[.[\]]+/)
    .filter((key) => key !== "")
    .map((key) => (/^\d+$/.test(key) ? Number(key) : key));
  for (let length = keys.length; length > 0; length -= 1) {
    const node = document.getIn(keys.slice(0, length), true) as
      | { range?: [number, number, number] }
      | undefined;
    if (node?.range !== undefined) {
      return lines.linePos(node.range[0]).line;
    }
  }
  return undefined;
}
