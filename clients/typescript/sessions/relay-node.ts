/**
 * Shared sessions without a sidecar. The process that manages the table runs a passive node, which
 * is a sidecar in all but name. Every process of the machine, the managing one too, uses it through
 * a socket in a private folder. If several processes offer to manage, a lock picks one, and another
 * takes over when it ends.
 */
import { isIPv6 } from "node:net";
import { resolve } from "node:path";
import { create } from "@bufbuild/protobuf";
import { parseEndpoint } from "../../../runtime/endpoint.ts";
import { errorMessage } from "../../../runtime/error-message.ts";
import { tryPrivateFolder } from "../../../runtime/process/private-folder.ts";
import { standaloneSockets } from "../../../runtime/standalone-sockets.ts";
import type { Sidecar } from "../../../sidecar/process/sidecar.ts";
import type { StandaloneNode } from "../../../sidecar/process/standalone.ts";
import { nodeLogger } from "../node-logger.ts";
import { SdkError } from "../sdk-error.ts";
import { emitNodeWarning } from "../warning.ts";
import { checkPlatform } from "./session-errors.ts";
import { invalid, type ResolvedSessionOptions, type TierPlace } from "./session-options.ts";

/** A relay or a relief node that `spillway run` runs. */
export interface RelayOptions {
  /** The name of the SessionTier. */
  readonly auth_path: string;
  /** Its host name or IP address. */
  readonly address: string;
  /** The port of its `listen`. */
  readonly port: number;
  /** Paths of PEM files. Renewed ones are taken without a restart. */
  readonly tls: {
    /** The private key of this program. */
    readonly server_key: string;
    /** Its certificate, from `spillway certs --service`. */
    readonly server_cert: string;
    /** The CA that has signed the other nodes. @default the one in `server_cert` */
    readonly client_cert?: string;
  };
}

/** How often a process that offers to manage checks whether the manager has ended. */
const takeOverMs = 500;

/** The node behind a SessionCacheManager with a relay. It may run in another process. */
export class RelayNode {
  readonly location: TierPlace;
  readonly #node: Omit<StandaloneNode, "resources">;
  readonly #options: ResolvedSessionOptions;
  #starting: Promise<Sidecar | undefined> | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** @throws {SdkError} `INVALID_OPTION`. */
  constructor(options: ResolvedSessionOptions, given: RelayOptions | readonly RelayOptions[]) {
    const relays = [given].flat();
    const peers = relays.map((it) => addressOf(it, relays[0]?.auth_path));
    const [first] = relays;
    if (first === undefined) throw invalid("`relay` is an empty list. Name at least one");
    if (!("table" in options.location)) {
      throw invalid("`relay` replaces `sidecar`. Write `table` instead, or leave `relay` out");
    }
    const { auth_path: tier, tls } = first;
    const folder = `${options.location.table}.${tier}`;
    const credentials = {
      certificateFile: resolve(tls.server_cert),
      privateKeyFile: resolve(tls.server_key),
      caFile: tls.client_cert && resolve(tls.client_cert),
    };
    const passive = { name: undefined, listen: "127.0.0.1:0", advertise: [], descriptorSets: [] };
    this.#node = { ...passive, credentials, peers, folder, sockets: ["app"] };
    this.#options = options;
    this.location = { socketPath: standaloneSockets(folder).app, tier };
  }

  /**
   * Starts the node if this process manages the table, and no other does.
   * @throws {SdkError} `TABLE_UNUSABLE`, `NODE_FAILED`. It may then be called again.
   */
  async open(): Promise<void> {
    checkPlatform();
    const { folder } = this.#node;
    // Another user who had made the folder would get all sessions.
    const why = tryPrivateFolder(folder);
    if (why !== undefined) {
      const message = `sessions: ${folder} cannot be used: ${why}. Remove it, or name another table`;
      throw new SdkError("TABLE_UNUSABLE", message);
    }
    if (this.#options.create && !this.#isClosed) await (this.#starting ??= this.#start());
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    const sidecar = await this.#starting?.catch(() => undefined);
    this.#starting = undefined;
    await sidecar?.stop("its SessionCacheManager was closed", { drain: false });
  }

  async #start(): Promise<Sidecar | undefined> {
    try {
      const { startStandalone } = await import("../../../sidecar/process/standalone.ts");
      const { ResourceSchema } = await import(
        "../../../proto/gen/spillway/control/v1/node_config_pb.ts"
      );
      const spec = JSON.stringify({ table: { entryCount: this.#options.request?.entryCount } });
      const tier = { kind: "SessionTier", name: this.location.tier, spec, ring: { front: true } };
      const node = { ...this.#node, resources: [create(ResourceSchema, tier)] };
      const logger = await nodeLogger(undefined, emitNodeWarning);
      const sidecar = await startStandalone(node, { logger, isEmbedded: true });
      if (sidecar === undefined) this.#retryLater();
      return sidecar;
    } catch (cause) {
      this.#starting = undefined;
      throw new SdkError("NODE_FAILED", `sessions: ${errorMessage(cause)}.`, { cause });
    }
  }

  /** @param delayMs Longer after a failure, which is reported each time. */
  #retryLater(delayMs = takeOverMs): void {
    if (this.#isClosed) return;
    this.#timer = setTimeout(() => {
      this.#starting = undefined;
      this.open().catch((error: unknown) => {
        emitNodeWarning({ code: "NODE", message: errorMessage(error) });
        this.#retryLater(20 * takeOverMs);
      });
    }, delayMs).unref();
  }
}

/** Validates one relay of an untyped program. @returns `HOST:PORT`. */
function addressOf(relay: Partial<RelayOptions> | null, tier: string | undefined): string {
  const { auth_path, address = "", port, tls } = relay ?? {};
  if (auth_path !== tier || !/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(auth_path ?? "")) {
    throw invalid(
      `\`auth_path\` is ${String(auth_path)}. It must be the name of the SessionTier, for every relay`,
    );
  }
  if (typeof tls?.server_key !== "string" || typeof tls.server_cert !== "string") {
    throw invalid(
      "`tls.server_key` and `tls.server_cert` must name files, because sessions are never sent in " +
        "the clear. `spillway certs --service` makes them",
    );
  }
  const endpoint = `${isIPv6(address) ? `[${address}]` : address}:${String(port)}`;
  if ((parseEndpoint(endpoint)?.port ?? 0) > 0) return endpoint;
  throw invalid(
    `\`address\` and \`port\` are ${endpoint}. Write a host, and a port from 1 to 65535`,
  );
}
