/**
 * Throttles TLS handshakes. The client controls how long one takes: Node spends half a second on
 * the signatures of a hundred untrusted certificates with unusual keys. So handshakes are read in
 * small batches from a fair queue. After a slow batch, the throttle pauses for as long as that
 * batch took.
 */
import type { Socket } from "node:net";
import { setImmediate as nextTick, setTimeout as sleep } from "node:timers/promises";
import type { Server } from "node:tls";
import { networkOf } from "../pure/client-network.ts";
import { FairQueue } from "../pure/collections/fair-queue.ts";
import { RecentMap } from "../pure/collections/recent-map.ts";
import {
  checkTlsInternals,
  type NativeReader,
  nativeReaderOf,
  requestsCertificates,
} from "./node-internals.ts";

/** A batch has eight ClientHellos, or two handshakes that may present certificates. */
const batchSize = 8;
const certificateBatchSize = 2;
/** The pause after a batch in which no client sent anything. */
const idlePauseMs = 2;
/** An honest batch takes less time than this, unless the process is busy anyway. */
const slowBatchMs = 10;
/**
 * A handshake that is unfinished after this many bytes has sent more than a ClientHello, and its
 * network counts as costly. A few bytes can be slow too, so this only sets priority.
 */
const costlyBytes = 2_048;
/**
 * The limit on one network's unfinished handshakes that have sent data, if the server requests
 * client certificates. Each can make OpenSSL hold 200 KiB. Further handshakes wait.
 */
const maxStartedPerNetwork = 32;
/** A handshake that is still unfinished in a batch this long after its start can be evicted. */
const stuckMs = 50;
/** How many costly networks are remembered. */
const maxCostlyNetworks = 1_000;
/** While others wait, costly handshakes pause for this multiple of their last batch's duration. */
const costlyPauseFactor = 9;

interface Handshake {
  readonly socket: Socket;
  readonly reader: NativeReader;
  readonly network: string;
  isDone: boolean;
  startedAtMs: number;
  isStuck: boolean;
}

/** Takes over the handshakes of a server. */
export class HandshakeThrottle {
  readonly #server: Server;
  /** Keyed by remote address and port, because TLS wraps a connection in another socket. */
  readonly #open = new Map<string, Handshake>();
  /** Networks are served round robin. */
  readonly #queue = new FairQueue<Handshake>();
  /**
   * The queue of costly networks, served one handshake at a time. It always gets a share of the
   * batches, because honest clients may have the same address and the other queue may never be
   * empty.
   */
  readonly #costlyQueue = new FairQueue<Handshake>();
  readonly #costlyNetworks = new RecentMap<string, true>(maxCostlyNetworks);
  /** Unfinished handshakes that have sent data, by network, oldest first. */
  readonly #started = new Map<string, Set<Handshake>>();
  #costlyDueMs = 0;
  #wasCostly = false;
  #isBusy = false;

  /**
   * @param server must not be listening yet.
   * @param mayBegin decides whether a handshake is read at all. If not, the connection is closed.
   */
  constructor(server: Server, mayBegin?: (socket: Socket) => Promise<boolean>) {
    checkTlsInternals(server);
    this.#server = server;
    server.on("connection", (socket: Socket) => {
      // TLS begins to read in the next tick.
      process.nextTick(() => {
        void this.#begin(socket, mayBegin);
      });
    });
    server.prependListener("secureConnection", (socket) => {
      const handshake = this.#open.get(remoteKey(socket));
      if (handshake === undefined) return;
      handshake.isDone = true;
      this.#forget(handshake);
      this.#costlyNetworks.delete(handshake.network);
    });
  }

  async #begin(socket: Socket, mayBegin?: (socket: Socket) => Promise<boolean>): Promise<void> {
    const reader = nativeReaderOf(socket);
    if (reader === undefined) {
      socket.destroy();
      return;
    }
    const end = remoteKey(socket);
    const network = networkOf(socket.remoteAddress ?? "", socket.localAddress);
    const handshake = {
      socket,
      reader,
      network,
      isDone: false,
      startedAtMs: Infinity,
      isStuck: false,
    };
    this.#open.set(end, handshake);
    socket.once("close", () => {
      if (this.#open.get(end) === handshake) this.#open.delete(end);
      this.#forget(handshake);
    });
    reader.readStop();
    if (mayBegin !== undefined && !(await mayBegin(socket))) {
      socket.destroy();
      return;
    }
    this.#enqueue(handshake);
    if (!this.#isBusy) void this.#readBatches();
  }

  #enqueue(handshake: Handshake): void {
    const { reader, network } = handshake;
    reader.readStop();
    (this.#costlyNetworks.has(network) ? this.#costlyQueue : this.#queue).add(network, handshake);
    if (handshake.socket.bytesRead === 0 || !requestsCertificates(this.#server)) return;
    this.#started.set(network, (this.#started.get(network) ?? new Set()).add(handshake));
    handshake.startedAtMs = Math.min(handshake.startedAtMs, performance.now());
  }

  /**
   * Evicts a stuck handshake if the network is at its limit. @returns false if this one must wait.
   */
  #evictStuck(handshake: Handshake): boolean {
    const started = this.#started.get(handshake.network);
    if (started === undefined || started.size < maxStartedPerNetwork || started.has(handshake))
      return true;
    const stuck = [...started].find(({ isStuck }) => isStuck);
    if (stuck === undefined) return false;
    this.#forget(stuck);
    stuck.socket.destroy();
    return started.size < maxStartedPerNetwork || this.#evictStuck(handshake);
  }

  #forget(handshake: Handshake): void {
    const started = this.#started.get(handshake.network);
    started?.delete(handshake);
    if (started?.size === 0) this.#started.delete(handshake.network);
  }

  async #readBatches(): Promise<void> {
    this.#isBusy = true;
    for (let batch = this.#nextBatch(); batch.length > 0; batch = this.#nextBatch()) {
      const beganMs = performance.now();
      const bytesBefore = totalBytesRead(batch);
      for (const { reader } of batch) reader.readStart();
      await nextTick();
      const isIdle = totalBytesRead(batch) === bytesBefore;
      const tookMs = isIdle ? 0 : performance.now() - beganMs;
      const unfinished = batch.filter(({ isDone }) => !isDone);
      for (const handshake of unfinished)
        handshake.isStuck = beganMs >= handshake.startedAtMs + stuckMs;
      const costly = unfinished.filter(({ socket }) => socket.bytesRead > costlyBytes);
      for (const { network } of costly) this.#costlyNetworks.set(network, true);
      for (const handshake of unfinished) if (!handshake.socket.destroyed) this.#enqueue(handshake);
      // All reads are stopped here, so a ClientHello and certificates never share a batch.
      if (isIdle) await sleep(idlePauseMs);
      else if (unfinished.length > 0 && tookMs > slowBatchMs) await sleep(tookMs);
      if (this.#wasCostly) this.#costlyDueMs = performance.now() + costlyPauseFactor * tookMs;
    }
    this.#isBusy = false;
  }

  #nextBatch(): readonly Handshake[] {
    const isCostlyDue = !this.#wasCostly && performance.now() >= this.#costlyDueMs;
    const due = isCostlyDue ? this.#take(this.#costlyQueue, 1) : [];
    const others = due.length > 0 ? [] : this.#take(this.#queue, batchSize);
    this.#wasCostly = others.length === 0;
    if (due.length > 0) return due;
    return others.length > 0 ? others : this.#take(this.#costlyQueue, 1);
  }

  #take(queue: FairQueue<Handshake>, maxSlots: number): readonly Handshake[] {
    const batch: Handshake[] = [];
    const deferred: Handshake[] = [];
    for (let slots = maxSlots; slots > 0;) {
      const next = queue.next();
      if (next === undefined) break;
      if (next.socket.destroyed) continue;
      if (queue === this.#queue && this.#costlyNetworks.has(next.network)) {
        // Its network has become costly since it was queued.
        this.#costlyQueue.add(next.network, next);
        continue;
      }
      if (!this.#evictStuck(next)) {
        deferred.push(next);
        continue;
      }
      batch.push(next);
      // A client cannot present certificates before the server has responded to its ClientHello.
      const maySendCertificates = requestsCertificates(this.#server) && next.socket.bytesRead > 0;
      slots -= maySendCertificates ? batchSize / certificateBatchSize : 1;
    }
    for (const handshake of deferred) queue.add(handshake.network, handshake);
    return batch;
  }
}

function totalBytesRead(batch: readonly Handshake[]): number {
  return batch.reduce((sum, { socket }) => sum + socket.bytesRead, 0);
}

function remoteKey({ remoteAddress = "", remotePort = 0 }: Socket): string {
  return `${remoteAddress} ${remotePort.toString()}`;
}
