/**
 * The credentials with which a folder's sidecars authenticate each other: a CA for each run, a
 * certificate for each sidecar, and a shared key for announcements.
 */
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  createCa,
  issueLeaf,
  type IssuedCertificate,
} from "../../../runtime/identity/certificate.ts";
import type { FolderName } from "../folder-name.ts";
import type { ReplicaPaths } from "../supervise/node-config.ts";

/** Longer than any run. Each start creates new certificates. */
const validForMs = 365 * 24 * 3_600_000;

/** The size of the key for the MAC of announcements. */
const clusterKeyBytes = 32;

/**
 * Creates the CA and the cluster key. The CA's private key stays in memory.
 * @param nowMs The wall clock.
 */
export async function makeClusterCredentials(
  stateFolder: string,
  { clusterId }: FolderName,
  nowMs: number,
): Promise<IssuedCertificate> {
  const ca = await createCa({ clusterId, nowMs, validForMs });
  writeSecret(join(stateFolder, "ca.pem"), ca.certificatePem);
  const key = randomBytes(clusterKeyBytes).toString("base64");
  writeSecret(join(stateFolder, "cluster-key"), `${key}\n`);
  return ca;
}

/** Issues a node's certificate and writes it to the node's paths. Takes 7 to 10 ms. */
export async function makeNodeCredentials(
  ca: IssuedCertificate,
  node: {
    readonly folder: FolderName;
    readonly nodeId: string;
    readonly paths: ReplicaPaths;
    /** The wall clock. */
    readonly nowMs: number;
  },
): Promise<void> {
  const { clusterId, namespace } = node.folder;
  const name = { clusterId, namespace, nodeId: node.nodeId };
  const leaf = await issueLeaf(ca, { name, nowMs: node.nowMs, validForMs });
  mkdirSync(dirname(node.paths.certificateFile), { recursive: true, mode: 0o700 });
  writeSecret(node.paths.certificateFile, leaf.certificatePem);
  writeSecret(node.paths.privateKeyFile, leaf.privateKeyPem);
}

function writeSecret(path: string, text: string): void {
  writeFileSync(path, text, { mode: 0o600 });
}
