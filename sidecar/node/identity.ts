/** Loads a node's certificate and keys from files, or self-signs them for development. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { NodeConfig } from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { selfSigned } from "../../runtime/identity/certificate.ts";
import type { Logger } from "../../runtime/index.ts";
import type { CredentialOptions } from "../peers/transport/webtransport/index.ts";
import { type AnnouncementKey, announcementKey } from "../peers/signed-announcement.ts";
import { NodeError } from "../../runtime/node-error.ts";
import { errorMessage } from "../../runtime/error-message.ts";

const dayMs = 24 * 60 * 60 * 1_000;
const clusterKeyBytes = 32;

/**
 * The TLS credentials of the transport.
 * @throws {NodeError} `IDENTITY_INVALID`.
 */
export async function loadCredentials(
  config: NodeConfig,
  nowEpochMs: number,
  logger: Logger,
): Promise<CredentialOptions> {
  const { identity, clusterId, namespace, nodeId } = config;
  if (identity?.noCa === true) {
    for (const field of ["certificateFile", "privateKeyFile", "caFile"] as const) {
      if (identity[field] === "") continue;
      throw new NodeError(
        "IDENTITY_INVALID",
        `identity.noCa and identity.${field} are both set. Remove noCa, or, for development, ` +
          "the files",
      );
    }
    logger.warn(
      {},
      "identity.noCa is set, so identities are not checked and anybody can take and send work. " +
        "Use it only for development",
    );
    const name = { clusterId, namespace, nodeId };
    const issued = await selfSigned({ name, nowMs: nowEpochMs, validForMs: 365 * dayMs });
    return {
      certificate: { pem: issued.certificatePem },
      privateKey: { pem: issued.privateKeyPem },
      authorities: [],
      noCa: true,
    };
  }
  return {
    certificate: { file: required(identity?.certificateFile, "certificateFile") },
    privateKey: { file: required(identity?.privateKeyFile, "privateKeyFile") },
    authorities: [{ file: required(identity?.caFile, "caFile") }],
  };
}

/**
 * The key for the MAC of announcements.
 * @throws {NodeError} `IDENTITY_INVALID`.
 */
export function loadAnnouncementKey(config: NodeConfig): AnnouncementKey {
  const { clusterId, namespace, identity } = config;
  const file = identity?.clusterKeyFile ?? "";
  if (file === "" && identity?.noCa === true) {
    // Anybody can derive this key. It separates clusters, but does not keep attackers out.
    const publicKey = createHash("sha256").update(`spillway no-ca ${clusterId}`).digest();
    return announcementKey(publicKey, clusterId, namespace);
  }
  return announcementKey(readClusterKey(required(file, "clusterKeyFile")), clusterId, namespace);
}

function readClusterKey(file: string): Uint8Array {
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch (error) {
    const reason = errorMessage(error);
    throw new NodeError("IDENTITY_INVALID", `the cluster key cannot be read: ${reason}`, {
      cause: error,
    });
  }
  const key = Buffer.from(text.trim(), "base64");
  if (key.length !== clusterKeyBytes) {
    throw new NodeError(
      "IDENTITY_INVALID",
      `${file} has ${String(key.length)} bytes. A cluster key must have 32, in base64`,
    );
  }
  return key;
}

function required(file: string | undefined, field: string): string {
  if (file === undefined || file === "") {
    throw new NodeError(
      "IDENTITY_INVALID",
      `identity.${field} is missing. Set it to the name of the file, or set identity.noCa for development`,
    );
  }
  return file;
}
