/** The clients for a Valkey or Redis: one server, a cluster, or sentinels and their master. */
import { createConnection, isIP, type Socket } from "node:net";
import { checkServerIdentity, connect, type ConnectionOptions } from "node:tls";
import { AbstractConnector, Cluster, Redis, type RedisOptions } from "iovalkey";
import { propertyOf } from "../../../runtime/pure/unknown-value.ts";

/** The address of a server, and the credentials for it. */
export interface ValkeyAddress {
  readonly host: string;
  readonly port: number;
  /** Undefined: the connection is not encrypted. */
  readonly tls: { readonly ca?: string } | undefined;
  readonly username?: string | undefined;
  readonly password?: string | undefined;
  /** The address is that of a cluster's node. */
  readonly isCluster: boolean;
  /** The master that the sentinel at this address watches. Undefined: it is the server itself. */
  readonly masterName: string | undefined;
}

/** Called with the error of a socket, or with undefined when one has connected. */
type OnSocket = (error: Error | undefined) => void;

const commandTimeoutMs = 2_000;
/** A connection is replaced when a command has waited this long and nothing has arrived. */
const socketTimeoutMs = 3_000;
const disconnectTimeoutMs = 2_000;
const retryStrategy = (): number => 500;

/** A command fails at once if there is no connection, or when its connection breaks. */
const commandOptions: RedisOptions = {
  commandTimeout: commandTimeoutMs,
  socketTimeout: socketTimeoutMs,
  maxRetriesPerRequest: 0,
  enableOfflineQueue: false,
  autoResendUnfulfilledCommands: false,
};

/** @returns the client for the data, and with sentinels one for the sentinel at the address. */
export function openClients(
  address: ValkeyAddress,
  onSocket: OnSocket,
): { readonly client: Redis | Cluster; readonly sentinel?: Redis } {
  const { host, port, tls, username, password, isCluster, masterName } = address;
  const options: RedisOptions = { ...commandOptions, tls, username, password };
  if (masterName !== undefined) return withSentinels(address, options, onSocket);
  const Connector = connectorOf(address, onSocket);
  if (!isCluster)
    return { client: new Redis({ ...options, Connector, retryStrategy, host, port }) };
  const client = new Cluster([{ host, port }], {
    redisOptions: { ...options, Connector },
    enableOfflineQueue: false,
    // 0: a command whose connection has broken is not sent again.
    retryDelayOnFailover: 0,
    clusterRetryStrategy: retryStrategy,
  });
  return { client };
}

function withSentinels(address: ValkeyAddress, options: RedisOptions, onSocket: OnSocket) {
  const { host, port, tls, username, password, masterName } = address;
  /** The client has one set of TLS options for all sentinels, which it finds one by one. */
  const knownHosts = new Set([host]);
  const client = new Redis({
    ...options,
    retryStrategy,
    name: masterName,
    sentinels: [{ host, port }],
    sentinelCommandTimeout: commandTimeoutMs,
    sentinelTLS: tls && { ...tls, ...identityOf(knownHosts) },
    // It gets `host:port` of each sentinel and of the master, whose socket takes the result.
    natMap: (key) => {
      const at = key.lastIndexOf(":");
      const node = { host: key.slice(0, at), port: Number(key.slice(at + 1)) };
      knownHosts.add(node.host);
      return { ...node, ...identityOf([node.host, host]) };
    },
    // Without it the client ignores `tls`, and sends the password unencrypted.
    enableTLSForSentinelMode: true,
  });
  const Connector = connectorOf(address, onSocket);
  const sentinel = new Redis({ ...commandOptions, Connector, retryStrategy, host, port, tls });
  // The server can be used while its sentinel is unavailable.
  sentinel.on("error", ({ message }: Error) => {
    // A sentinel without users refuses the server's user, so it gets credentials only if it asks.
    if (!message.includes("NOAUTH")) return;
    Object.assign(sentinel.options, { username, password });
    Object.assign(client.options, { sentinelUsername: username, sentinelPassword: password });
  });
  return { client, sentinel };
}

/**
 * iovalkey's own connector sends no server name, and listens for only one error of a socket, so
 * that a second one ends the process. A cluster's client also hides why a node cannot be reached.
 */
function connectorOf(address: ValkeyAddress, onSocket: OnSocket) {
  return class extends AbstractConnector {
    readonly #node: { readonly host: string; readonly port: number };

    constructor(options: unknown) {
      super(disconnectTimeoutMs);
      const [host, port] = [propertyOf(options, "host"), propertyOf(options, "port")];
      this.#node = { host: String(host), port: Number(port) };
    }

    connect(): Promise<Socket> {
      const node = this.#node;
      const { tls } = address;
      this.connecting = true;
      const socket = tls
        ? connect({ ...node, ...tls, ...identityOf([node.host, address.host]) })
        : createConnection(node);
      this.stream = socket;
      socket.on("error", onSocket).on(tls ? "secureConnect" : "connect", () => onSocket(undefined));
      return Promise.resolve(socket);
    }
  };
}

/**
 * A cluster's client resolves the tier's address, and nodes may announce IP addresses that no
 * certificate has. So a certificate may name the node or the tier's address.
 * @param hosts The first of them that is a name is sent as the server name.
 */
function identityOf(hosts: Iterable<string>): ConnectionOptions {
  return {
    servername: [...hosts].find((it) => isIP(it) === 0),
    checkServerIdentity: (_name, certificate) => {
      const errors = Array.from(hosts, (it) => checkServerIdentity(it, certificate));
      return errors.includes(undefined) ? undefined : errors[0];
    },
  };
}
