/**
 * UDP multicast sockets. We measured this behaviour of Node:
 * - Node picks an interface itself if none is given, so each membership and each sending socket
 *   names one. A sending socket cannot serve two interfaces, so each interface has its own.
 * - TTL, loopback and interface must be set in the bind callback. Before it there is no descriptor.
 * - The receiving socket is bound to the group's address, or it would also get unicast to the port.
 *   The processes of a host share group and port through `reuseAddr`. One socket serves all IPv4
 *   interfaces, because several would each get every packet. IPv6 needs one for each interface,
 *   because a link-local group has a zone.
 * - `send` without a callback throws asynchronously if a name does not resolve or a route is gone.
 * - Joining a group twice is harmless: it fails with EADDRINUSE.
 */
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { once } from "node:events";
import {
  MulticastError,
  type MulticastGroup,
  type ResolvedMulticastSettings,
} from "./multicast-settings.ts";
import { type MulticastPath, pathKey } from "./multicast-path.ts";

/** A failed operation on one interface. It is not fatal. */
export interface MulticastFailure {
  readonly operation: "bind" | "join" | "send" | "receive";
  /** The system's error code, such as `ENODEV`, or `UNKNOWN` if there is none. */
  readonly code: string;
  readonly interfaceName: string;
  readonly message: string;
}

export interface MulticastEvents {
  /** The receiver may retain `bytes`. `fromAddress` is not authenticated. */
  readonly packet: (bytes: Uint8Array, fromAddress: string) => void;
  /** One packet was sent on one path. */
  readonly sent: () => void;
  readonly failed: (failure: MulticastFailure) => void;
}

/**
 * Sends in flight on one socket. More are dropped with `QUEUE_FULL`, and the next round repeats.
 */
const maxQueuedSends = 512;

interface Sender {
  readonly path: MulticastPath;
  readonly socket: Socket;
  /** Sends in flight. The socket's own count leaves out those of the current tick. */
  inFlight: number;
}

/** The sockets of one group, or of two (IPv4 and IPv6). */
export class MulticastSockets {
  readonly #groups: readonly MulticastGroup[];
  readonly #port: number;
  readonly #loopback: boolean;
  readonly #events: MulticastEvents;
  readonly #senders = new Map<string, Sender>();
  /** One for all IPv4 paths, and one for each IPv6 path. */
  readonly #receivers = new Map<string, Socket>();
  #closed = false;

  constructor(
    settings: Pick<ResolvedMulticastSettings, "groups" | "port" | "loopback">,
    events: MulticastEvents,
  ) {
    this.#groups = settings.groups;
    this.#port = settings.port;
    this.#loopback = settings.loopback;
    this.#events = events;
  }

  /** The paths on which packets are currently sent. */
  paths(): readonly MulticastPath[] {
    return [...this.#senders.values()].map((sender) => sender.path);
  }

  /**
   * Sets the paths: opens new ones, closes those that are gone, and rejoins the group on all. A
   * path that cannot be opened is reported as a failure, and retried in the next call.
   * @returns whether the set of paths has changed.
   * @throws {MulticastError} `BIND_FAILED` if the group and port cannot be bound at all.
   */
  async setPaths(paths: readonly MulticastPath[]): Promise<boolean> {
    const before = [...this.#senders.keys()].toSorted().join();
    const wanted = new Map(paths.map((path) => [pathKey(path), path]));
    for (const [key, { socket, path }] of this.#senders) {
      if (wanted.has(key)) continue;
      closeQuietly(socket);
      this.#senders.delete(key);
      this.#dropReceiver(path);
    }
    for (const path of paths) {
      const receiver = await this.#receiverFor(path);
      if (receiver !== undefined) this.#join(receiver, path);
    }
    const missing = [...wanted].filter(([key]) => !this.#senders.has(key));
    await Promise.all(missing.map(([key, path]) => this.#openSender(key, path)));
    return [...this.#senders.keys()].toSorted().join() !== before;
  }

  /** Sends a packet on every path. Resolves when the system has accepted or refused it. */
  async send(bytes: Uint8Array): Promise<void> {
    await Promise.all(
      [...this.#senders.values()].map(
        (sender) =>
          new Promise<void>((resolve) => {
            this.#sendOn(sender, bytes, resolve);
          }),
      ),
    );
  }

  /** Closes all sockets. Idempotent. */
  close(): void {
    this.#closed = true;
    for (const { socket } of this.#senders.values()) closeQuietly(socket);
    for (const socket of this.#receivers.values()) closeQuietly(socket);
    this.#senders.clear();
    this.#receivers.clear();
  }

  #sendOn(sender: Sender, bytes: Uint8Array, done: () => void): void {
    const { socket, path } = sender;
    const group = this.#groupOf(path);
    if (sender.inFlight >= maxQueuedSends) {
      this.#fail("send", path, { code: "QUEUE_FULL" });
      done();
      return;
    }
    // The zone selects the interface. Without it, a link-local group is an invalid address.
    const to = path.family === 4 ? group : `${group}%${path.interfaceName}`;
    sender.inFlight += 1;
    socket.send(bytes, this.#port, to, (error) => {
      sender.inFlight -= 1;
      if (error === null) this.#events.sent();
      else this.#fail("send", path, error);
      done();
    });
  }

  async #openSender(key: string, path: MulticastPath): Promise<void> {
    const socket = createSocket({ type: path.family === 4 ? "udp4" : "udp6" });
    try {
      socket.bind({ address: path.localAddress, port: 0, exclusive: true }, () => {
        try {
          socket.setMulticastInterface(path.interfaceAddress);
          socket.setMulticastTTL(1);
          socket.setMulticastLoopback(this.#loopback);
        } catch (error) {
          socket.emit("error", error);
        }
      });
      await listening(socket);
    } catch (error) {
      this.#fail("bind", path, error);
      closeQuietly(socket);
      return;
    }
    socket.on("error", (error) => {
      this.#fail("send", path, error);
      closeQuietly(socket);
      if (this.#senders.get(key)?.socket === socket) this.#senders.delete(key);
    });
    if (this.#closed) closeQuietly(socket);
    else this.#senders.set(key, { path, socket, inFlight: 0 });
  }

  async #receiverFor(path: MulticastPath): Promise<Socket | undefined> {
    const key = this.#receiverKey(path);
    const known = this.#receivers.get(key);
    if (known !== undefined) return known;
    const type = path.family === 4 ? "udp4" : "udp6";
    const socket = createSocket({ type, reuseAddr: true });
    socket.on("message", (bytes: Buffer, from: RemoteInfo) => {
      this.#events.packet(bytes, from.address);
    });
    try {
      const group = this.#groupOf(path);
      const address = path.family === 4 ? group : `${group}%${path.interfaceName}`;
      socket.bind({ address, port: this.#port, exclusive: true });
      await listening(socket);
    } catch (error) {
      closeQuietly(socket);
      // An IPv6 failure affects only this interface, but the IPv4 socket serves all of them.
      if (path.family === 4) throw this.#bindFailed(error);
      this.#fail("bind", path, error);
      return undefined;
    }
    socket.on("error", (error) => {
      this.#fail("receive", path, error);
      closeQuietly(socket);
      if (this.#receivers.get(key) === socket) this.#receivers.delete(key);
    });
    if (this.#closed) {
      closeQuietly(socket);
      return undefined;
    }
    this.#receivers.set(key, socket);
    return socket;
  }

  #join(socket: Socket, path: MulticastPath): void {
    try {
      socket.addMembership(this.#groupOf(path), path.interfaceAddress);
    } catch (error) {
      if (codeOf(error) !== "EADDRINUSE") this.#fail("join", path, error);
    }
  }

  /** The IPv4 socket stays for the other interfaces. Its membership ends with the interface. */
  #dropReceiver(path: MulticastPath): void {
    if (path.family === 4) return;
    const key = this.#receiverKey(path);
    const socket = this.#receivers.get(key);
    if (socket !== undefined) closeQuietly(socket);
    this.#receivers.delete(key);
  }

  #receiverKey(path: MulticastPath): string {
    return path.family === 4 ? "4" : pathKey(path);
  }

  #groupOf(path: MulticastPath): string {
    return this.#groups.find((group) => group.family === path.family)?.address ?? "";
  }

  #bindFailed(error: unknown): MulticastError {
    const group = this.#groups.find(({ family }) => family === 4)?.address ?? "";
    const where = `${group} port ${this.#port}`;
    return new MulticastError("BIND_FAILED", `multicast ${where}: ${codeOf(error)}`, {
      cause: error,
    });
  }

  #fail(operation: MulticastFailure["operation"], path: MulticastPath, error: unknown): void {
    if (this.#closed) return;
    const message = error instanceof Error ? error.message : "";
    const { interfaceName } = path;
    this.#events.failed({ operation, code: codeOf(error), interfaceName, message });
  }
}

/** Rejects if the socket emits an error instead. */
async function listening(socket: Socket): Promise<void> {
  await once(socket, "listening");
}

function closeQuietly(socket: Socket): void {
  try {
    socket.close();
  } catch {
    // The socket has already closed because of an error.
  }
}

function codeOf(error: unknown): string {
  const isCoded = typeof error === "object" && error !== null && "code" in error;
  return isCoded && typeof error.code === "string" ? error.code : "UNKNOWN";
}
