import type { DialOrProbe } from "../../sidecar/peers/transport/ports.ts";
import type { Timers } from "../../runtime/index.ts";
import {
  type CertificateIdentity,
  type RawConnection,
  type RawConnectionFactory,
  type RawListener,
  TransportError,
} from "../../sidecar/peers/transport/index.ts";
import { MemoryPipe } from "./memory-pipe.ts";

export interface MemoryNetworkOptions {
  readonly timers: Timers;
  /** The one-way delay between two nodes. @default 0 */
  readonly delayMs?: (from: string, to: string) => number;
  /** The largest chunk that is delivered at once. @default 64 KiB */
  readonly chunkBytes?: number;
  /** See `ByteStream.headroomBytes`. @default 0 */
  readonly headroomBytes?: number;
  /** The time until a node's certificate expires. @default Infinity */
  readonly certificateTtlMs?: (nodeId: string) => number;
}

/** The identity that a node's certificate would contain. */
export type MemoryNode = Omit<CertificateIdentity, "fingerprint">;

interface Listening {
  readonly node: MemoryNode;
  readonly accept: (connection: RawConnection) => void;
}

/**
 * An in-memory network for simulations and tests. Nodes reach each other at made-up addresses, and
 * connections can be slow, cut or half open. It is deterministic: the same calls with the same
 * timers give the same run.
 */
export class MemoryNetwork {
  readonly #options: Required<MemoryNetworkOptions>;
  readonly #listening = new Map<string, Listening>();
  readonly #pipes = new Set<MemoryPipe>();
  readonly #unreachable = new Set<string>();
  #nextPort = 40_000;

  constructor(options: MemoryNetworkOptions) {
    this.#options = {
      delayMs: () => 0,
      chunkBytes: 64 * 1024,
      headroomBytes: 0,
      certificateTtlMs: () => Infinity,
      ...options,
    };
  }

  factoryOf(node: MemoryNode): RawConnectionFactory {
    return {
      listen: (address, accept) => this.#listen(node, address, accept),
      dial: (target, signal) => this.#dial(node, target, signal),
    };
  }

  /** Ends every connection between two nodes, as a killed process or a reset does. */
  cut(nodeId: string, otherId: string): void {
    for (const pipe of this.#between(nodeId, otherId)) pipe.cut("the link was cut");
  }

  /**
   * Silently stops all traffic between two nodes, on existing and new connections, like a pulled
   * cable or a frozen node. With `oneWay`, only what the first node sends is held back.
   */
  halfOpen(nodeId: string, otherId: string, options: { readonly oneWay?: boolean } = {}): void {
    this.#unreachable.add(pathOf(nodeId, otherId));
    if (options.oneWay !== true) this.#unreachable.add(pathOf(otherId, nodeId));
  }

  /** Ends a partition in both directions. Bytes that were held back are delivered first. */
  heal(nodeId: string, otherId: string): void {
    this.#unreachable.delete(pathOf(nodeId, otherId));
    this.#unreachable.delete(pathOf(otherId, nodeId));
    for (const pipe of this.#between(nodeId, otherId)) pipe.healed();
  }

  /** The number of open connections. */
  get connectionCount(): number {
    return this.#pipes.size;
  }

  async #listen(
    node: MemoryNode,
    address: { readonly host: string; readonly port: number },
    accept: (connection: RawConnection) => void,
  ): Promise<RawListener> {
    const port = address.port === 0 ? this.#nextPort++ : address.port;
    const key = `${address.host}:${port}`;
    if (this.#listening.has(key)) {
      throw new TransportError("LISTEN_FAILED", `${key}: the address is in use`);
    }
    this.#listening.set(key, { node, accept });
    return {
      address: { host: address.host, port },
      close: async () => {
        this.#listening.delete(key);
      },
    };
  }

  #dial(node: MemoryNode, target: DialOrProbe, signal: AbortSignal): Promise<RawConnection> {
    const { promise, resolve, reject } = Promise.withResolvers<RawConnection>();
    const where = `node ${target.nodeId} at ${target.host}:${target.port}`;
    signal.addEventListener("abort", () => {
      reject(new TransportError("DIAL_FAILED", `${where}: given up`));
    });
    const listening = this.#listening.get(`${target.host}:${target.port}`);
    const to = listening?.node.nodeId ?? target.nodeId ?? "";
    const roundTripMs = this.#delayMs(node.nodeId, to) + this.#delayMs(to, node.nodeId);
    // During a partition nobody answers, so only the caller's timeout ends the dial.
    if (!this.#isReachable(node.nodeId, to) || !this.#isReachable(to, node.nodeId)) return promise;
    this.#options.timers.after(roundTripMs, () => {
      if (signal.aborted) return;
      const now = this.#listening.get(`${target.host}:${target.port}`);
      if (now === undefined) {
        reject(new TransportError("DIAL_FAILED", `${where}: nobody listens there`));
      } else if (target.nodeId !== undefined && now.node.nodeId !== target.nodeId) {
        const reason = `the certificate names node ${now.node.nodeId}`;
        reject(new TransportError("IDENTITY_MISMATCH", `${where}: ${reason}`));
      } else {
        resolve(this.#connect(node, now, target));
      }
    });
    return promise;
  }

  #connect(dialler: MemoryNode, listening: Listening, target: DialOrProbe): RawConnection {
    const acceptor = listening.node;
    const { certificateTtlMs } = this.#options;
    const pipe = new MemoryPipe({
      timers: this.#options.timers,
      chunkBytes: this.#options.chunkBytes,
      headroomBytes: this.#options.headroomBytes,
      dialler: { ...certificateOf(dialler), address: `${dialler.nodeId}:0` },
      acceptor: { ...certificateOf(acceptor), address: `${target.host}:${target.port}` },
      certificateTtlMs: Math.min(
        certificateTtlMs(dialler.nodeId),
        certificateTtlMs(acceptor.nodeId),
      ),
      delayMs: (from, to) => this.#delayMs(from, to),
      isReachable: (from, to) => this.#isReachable(from, to),
      onClosed: (closed) => {
        this.#pipes.delete(closed);
      },
    });
    this.#pipes.add(pipe);
    listening.accept(pipe.acceptor);
    return pipe.dialler;
  }

  #delayMs(from: string, to: string): number {
    return this.#options.delayMs(from, to);
  }

  #isReachable(from: string, to: string): boolean {
    return !this.#unreachable.has(pathOf(from, to));
  }

  #between(nodeId: string, otherId: string): MemoryPipe[] {
    return [...this.#pipes].filter((pipe) => pipe.joins(nodeId, otherId));
  }
}

function pathOf(from: string, to: string): string {
  return `${from} → ${to}`;
}

/** Nothing is signed here. The fingerprint only has the right format. */
function certificateOf(node: MemoryNode): CertificateIdentity {
  const name = `${node.clusterId}/${node.namespace}/${node.nodeId}`;
  const hex = Array.from(new TextEncoder().encode(name), (byte) => byte.toString(16)).join("");
  return { ...node, fingerprint: hex.slice(0, 64).padEnd(64, "0") };
}
