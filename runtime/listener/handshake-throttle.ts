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
import { FairLines } from "../pure/fair-lines.ts";
import { RecentMap } from "../pure/recent-map.ts";
import {
  checkTlsInternals,
  type NativeReader,
  nativeReaderOf,
  requestsCertificates,
} from "./node-internals.ts";

/** A batch has eight ClientHellos, or two handshakes that may present certificates. */
const atOnce = 8;
const certificatesAtOnce = 2;
/** The pause after a batch in which no client sent anything. */
const silentMs = 2;
/** An honest batch takes less time than this, unless the process is busy anyway. */
const longMs = 10;
/**
 * A handshake that is unfinished after this many bytes has sent more than a ClientHello, and its
 * network counts as costly. A few bytes can be slow too, so this only sets priority.
 */
const mostBytes = 2_048;
/**
 * The limit on one network's unfinished handshakes that have sent data, if the server requests
 * client certificates. Each can make OpenSSL hold 200 KiB. Further handshakes wait.
 */
const maxBegunOfNetwork = 32;
/** A handshake that is still unfinished in a batch this long after its start can be evicted. */
const stuckMs = 50;
/** How many costly networks are remembered. */
const maxCostly = 1_000;
/** While others wait, costly handshakes pause for this multiple of their last batch's duration. */
const costlyPause = 9;

interface Handshake {
  readonly socket: Socket;
  readonly reader: NativeReader;
  readonly network: string;
  isDone: boolean;
  begunAtMs: number;
  isStuck: boolean;
}

/** Takes over the handshakes of a server. */
export class HandshakeThrottle {
  readonly #server: Server;
  /** Keyed by remote address and port, because TLS wraps a connection in another socket. */
  readonly #open = new Map<string, Handshake>();
  /** Networks are served round robin. */
  readonly #waiting = new FairLines<Handshake>();
  /**
   * The queue of costly networks, served one handshake at a time. It always gets a share of the
   * batches, because honest clients may have the same address and the other queue may never be
   * empty.
   */
  readonly #last = new FairLines<Handshake>();
  readonly #costly = new RecentMap<string, true>(maxCostly);
  /** Unfinished handshakes that have sent data, by network, oldest first. */
  readonly #begun = new Map<string, Set<Handshake>>();
  #lastDueMs = 0;
  #wasLast = false;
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
      const handshake = this.#open.get(endOf(socket));
      if (handshake === undefined) return;
      handshake.isDone = true;
      this.#forget(handshake);
      this.#costly.delete(handshake.network);
    });
  }

  async #begin(socket: Socket, mayBegin?: (socket: Socket) => Promise<boolean>): Promise<void> {
    const reader = nativeReaderOf(socket);
    if (reader === undefined) {
      socket.destroy();
      return;
    }
    const end = endOf(socket);
    const network = networkOf(socket.remoteAddress ?? "", socket.localAddress);
    const handshake = {
      socket,
      reader,
      network,
      isDone: false,
      begunAtMs: Infinity,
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
    this.#wait(handshake);
    if (!this.#isBusy) void this.#readBatches();
  }

  #wait(handshake: Handshake): void {
    const { reader, network } = handshake;
    reader.readStop();
    (this.#costly.has(network) ? this.#last : this.#waiting).add(network, handshake);
    if (handshake.socket.bytesRead === 0 || !requestsCertificates(this.#server)) return;
    this.#begun.set(network, (this.#begun.get(network) ?? new Set()).add(handshake));
    handshake.begunAtMs = Math.min(handshake.begunAtMs, performance.now());
  }

  /**
   * Evicts a stuck handshake if the network is at its limit. @returns false if this one must wait.
   */
  #evictStuck(handshake: Handshake): boolean {
    const begun = this.#begun.get(handshake.network);
    if (begun === undefined || begun.size < maxBegunOfNetwork || begun.has(handshake)) return true;
    const stuck = [...begun].find(({ isStuck }) => isStuck);
    if (stuck === undefined) return false;
    this.#forget(stuck);
    stuck.socket.destroy();
    return begun.size < maxBegunOfNetwork || this.#evictStuck(handshake);
  }

  #forget(handshake: Handshake): void {
    const begun = this.#begun.get(handshake.network);
    begun?.delete(handshake);
    if (begun?.size === 0) this.#begun.delete(handshake.network);
  }

  async #readBatches(): Promise<void> {
    this.#isBusy = true;
    for (let some = this.#next(); some.length > 0; some = this.#next()) {
      const beganMs = performance.now();
      const hadBytes = bytesOf(some);
      for (const { reader } of some) reader.readStart();
      await nextTick();
      const isSilent = bytesOf(some) === hadBytes;
      const tookMs = isSilent ? 0 : performance.now() - beganMs;
      const left = some.filter(({ isDone }) => !isDone);
      for (const handshake of left) handshake.isStuck = beganMs >= handshake.begunAtMs + stuckMs;
      const costly = left.filter(({ socket }) => socket.bytesRead > mostBytes);
      for (const { network } of costly) this.#costly.set(network, true);
      for (const handshake of left) if (!handshake.socket.destroyed) this.#wait(handshake);
      // All reads are stopped here, so a ClientHello and certificates never share a batch.
      if (isSilent) await sleep(silentMs);
      else if (left.length > 0 && tookMs > longMs) await sleep(tookMs);
      if (this.#wasLast) this.#lastDueMs = performance.now() + costlyPause * tookMs;
    }
    this.#isBusy = false;
  }

  #next(): readonly Handshake[] {
    const isLastDue = !this.#wasLast && performance.now() >= this.#lastDueMs;
    const due = isLastDue ? this.#take(this.#last, 1) : [];
    const others = due.length > 0 ? [] : this.#take(this.#waiting, atOnce);
    this.#wasLast = others.length === 0;
    if (due.length > 0) return due;
    return others.length > 0 ? others : this.#take(this.#last, 1);
  }

  #take(queue: FairLines<Handshake>, most: number): readonly Handshake[] {
    const some: Handshake[] = [];
    const later: Handshake[] = [];
    for (let slots = most; slots > 0; ) {
      const next = queue.next();
      if (next === undefined) break;
      if (next.socket.destroyed) continue;
      if (queue === this.#waiting && this.#costly.has(next.network)) {
        // Its network has become costly since it was queued.
        this.#last.add(next.network, next);
        continue;
      }
      if (!this.#evictStuck(next)) {
        later.push(next);
        continue;
      }
      some.push(next);
      // A client cannot present certificates before the server has responded to its ClientHello.
      const mayShow = requestsCertificates(this.#server) && next.socket.bytesRead > 0;
      slots -= mayShow ? atOnce / certificatesAtOnce : 1;
    }
    for (const handshake of later) queue.add(handshake.network, handshake);
    return some;
  }
}

function bytesOf(some: readonly Handshake[]): number {
  return some.reduce((sum, { socket }) => sum + socket.bytesRead, 0);
}

function endOf({ remoteAddress = "", remotePort = 0 }: Socket): string {
  return `${remoteAddress} ${remotePort.toString()}`;
}
