/**
 * Starts a node from a configuration object, without an operator. `spillway run`, `spillway/ring`,
 * custom relief and a SessionCacheManager with a relay all start here.
 */
import { randomBytes } from "node:crypto";
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { create } from "@bufbuild/protobuf";
import {
  type NodeConfig,
  NodeConfigSchema,
} from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { parseEndpoint } from "../../runtime/endpoint.ts";
import { errorMessage } from "../../runtime/error-message.ts";
import { NodeError } from "../../runtime/node-error.ts";
import { identityInPem, type PemIdentity } from "../../runtime/identity/pem-identity.ts";
import { whyNotPrivate, whyOthersCanChange } from "../../runtime/process/private-folder.ts";
import { whyNoSessions } from "../../runtime/process/sessions-platform.ts";
import { certificateNameOf, isOfService } from "../../runtime/pure/node-id.ts";
import { standaloneSockets } from "../../runtime/standalone-sockets.ts";
import { tryLockFile } from "../sessions/shm/index.ts";
import { type ConfigLoader, startFromLoader } from "./file-source.ts";
import type { NodeExtras, Sidecar, SidecarOptions } from "./sidecar.ts";

/** The fields of a node's file, with absolute paths and valid addresses, and its resources. */
export interface StandaloneNode extends Pick<NodeConfig, "resources" | "descriptorSets"> {
  /** Undefined: a passive node. It needs a service certificate, and only dials out. */
  readonly name: string | undefined;
  readonly credentials: {
    readonly certificateFile: string;
    readonly privateKeyFile: string;
    readonly caFile?: string | undefined;
  };
  readonly listen: string;
  readonly advertise: readonly string[];
  readonly peers: readonly string[];
  readonly folder: string;
  /** @default its queues in memory end with it */
  readonly queueFolder?: string;
  readonly admin?: string | undefined;
  /** @default it does not serve SQS */
  readonly sqsPort?: number;
  readonly postgres?:
    | { readonly uriFile: string; readonly caFile?: string | undefined }
    | undefined;
  /** The sockets that it opens in its folder. */
  readonly sockets: readonly ("app" | "redis" | "ops")[];
}

export interface StandaloneOptions extends Omit<SidecarOptions, "readyFile"> {
  readonly extras?: NodeExtras;
  /** Called when the folder is known to belong to this process, before the node uses it. */
  readonly onOwned?: () => void;
  /** Reads the node again, on SIGHUP. */
  readonly reload?: () => Promise<StandaloneNode>;
}

/**
 * Call `ready` on the result.
 * @returns undefined if another process runs in the node's folder.
 * @throws {NodeError | ApiError | TransportError} with the next step. Nothing stays open then.
 */
export async function startStandalone(
  node: StandaloneNode,
  { reload, extras, onOwned, ...options }: StandaloneOptions,
): Promise<Sidecar | undefined> {
  const suffix = randomBytes(4).toString("hex");
  const lock = inFolder(node.folder, () => lockFolder(node.folder));
  if (lock === undefined) return undefined;
  try {
    const memoryFolder = inFolder(node.folder, () => memoryFolderOf(node.folder));
    const configOf = (it: StandaloneNode) => nodeConfigOf(it, { suffix, memoryFolder });
    const loader: ConfigLoader | undefined = reload && {
      load: async () => configOf(await reload()),
    };
    const onStopped = (): void => closeSync(lock);
    const config = configOf(node);
    claimFolder(node);
    onOwned?.();
    return await startFromLoader(config, { ...options, loader, extras, onStopped });
  } catch (error) {
    closeSync(lock);
    throw error;
  }
}

/** Frees the memory of the tables of a node that has stopped, and whose programs have too. */
export function removeTables(folder: string): void {
  rmSync(memoryFolderOf(folder), { recursive: true, force: true });
}

function inFolder<T>(folder: string, act: () => T): T {
  try {
    return act();
  } catch (cause) {
    const message = `the folder ${folder} cannot be used: ${errorMessage(cause)}. Name one that only this user may write to`;
    throw new NodeError("START_FAILED", message, { cause });
  }
}

/** @returns the descriptor that holds the lock, or undefined if another has it. */
function lockFolder(folder: string): number | undefined {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  // Another user who can write here could replace the sockets, or plant symbolic links.
  const why = whyOthersCanChange(folder);
  if (why !== undefined) throw new Error(why);
  // A new socket has the mode of the umask for a moment, so its own mode is not enough.
  chmodSync(folder, 0o700);
  const descriptor = openSync(join(folder, "lock"), "a", 0o600);
  if (tryLockFile(descriptor)) return descriptor;
  closeSync(descriptor);
  return undefined;
}

/** A copied file may still name the folder of another node, whose data must not be touched. */
function claimFolder({ name, folder }: StandaloneNode): void {
  if (name === undefined) return;
  const file = join(folder, "name");
  const owner = inFolder(folder, () => (existsSync(file) ? readFileSync(file, "utf8") : ""));
  if (owner === "") inFolder(folder, () => writeFileSync(file, name, { flush: true }));
  else if (owner !== name) {
    const message = `the folder ${folder} belongs to the node ${owner}. Give ${name} a folder of its own`;
    throw new NodeError("START_FAILED", message);
  }
}

/** Its name is random, so that no other user can take it first. A link remembers it. */
function memoryFolderOf(folder: string): string {
  const link = join(folder, "tables");
  const known = existsSync(link) ? realpathSync(link) : undefined;
  if (known?.includes("/spillway-") === true && whyNotPrivate(known) === undefined) return known;
  const made = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "spillway-"));
  rmSync(link, { force: true });
  symlinkSync(made, link);
  return realpathSync(made);
}

function nodeConfigOf(
  node: StandaloneNode,
  { suffix, memoryFolder }: { readonly suffix: string; readonly memoryFolder: string },
): NodeConfig {
  const { name, credentials, folder, admin, resources, descriptorSets } = node;
  const why = resources.some(({ kind }) => kind === "SessionTier") ? whyNoSessions() : undefined;
  if (why !== undefined) throw new NodeError("START_FAILED", why);
  const { certificateFile, privateKeyFile, caFile = certificateFile } = credentials;
  const socketOf = (it: StandaloneNode["sockets"][number]) =>
    node.sockets.includes(it) ? standaloneSockets(folder)[it] : "";
  return create(NodeConfigSchema, {
    ...identityOf(node, suffix).name,
    stateFolder: folder,
    queueFolder: node.queueFolder,
    sharedMemoryFolder: memoryFolder,
    identity: { certificateFile, privateKeyFile, caFile },
    listeners: {
      peer: parseEndpoint(node.listen),
      admin: admin === undefined ? undefined : parseEndpoint(admin),
      appSocket: socketOf("app"),
      redisSocket: socketOf("redis"),
      opsSocket: socketOf("ops"),
      sqsPort: node.sqsPort,
    },
    discovery: {
      advertiseAddresses: [...node.advertise],
      gossip: {
        seeds: node.peers.flatMap((it) => parseEndpoint(it) ?? []),
        passive: name === undefined,
      },
    },
    postgres: node.postgres,
    resources,
    descriptorSets,
  });
}

/** @throws {NodeError} `IDENTITY_INVALID`, with the name of the file. */
function identityOf(node: StandaloneNode, suffix: string): PemIdentity {
  const { certificateFile, caFile } = node.credentials;
  try {
    const certificate = readFileSync(certificateFile, "utf8");
    const ca = caFile === undefined ? undefined : readFileSync(caFile, "utf8");
    const identity = identityInPem({ certificate, ca }, suffix, Date.now());
    const problem = certificateProblem(node, identity.name.nodeId);
    if (problem !== undefined) throw new NodeError("IDENTITY_INVALID", problem);
    return identity;
  } catch (cause) {
    const remedy = cause instanceof NodeError ? "" : ". Check the path, and who may read it";
    throw new NodeError("IDENTITY_INVALID", `${certificateFile}: ${errorMessage(cause)}${remedy}`, {
      cause,
    });
  }
}

function certificateProblem(
  { name, resources }: StandaloneNode,
  nodeId: string,
): string | undefined {
  const certified = certificateNameOf(nodeId);
  if (name === undefined) {
    // Nobody learns of a passive node, so a second process with its name would not be noticed.
    if (isOfService(nodeId)) return undefined;
    return "this is a node certificate, which is for one process. Make one that programs may share, with `spillway certs --service`";
  }
  if (name !== certified) {
    return `this is the certificate of ${certified}, not of ${name}. Correct the name or the files`;
  }
  if (!isOfService(nodeId) || !resources.some(({ ring }) => ring?.relief)) return undefined;
  return "this is a service certificate, but a relief node needs a lasting name. Make one without --service";
}
