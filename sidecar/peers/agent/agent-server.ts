import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { type ConnectionId, PacketRelay, type RelayEffect } from "../discovery/index.ts";
import { assertNever, type Clock } from "../../../runtime/pure/ports.ts";
import { EnginePump } from "../../../runtime/engine/engine-pump.ts";
import type { Handles, Logger, Timers } from "../../../runtime/index.ts";
import { type ConnectionAdmission, guardListener } from "../../../runtime/listener/index.ts";
import { announcedOrigin } from "../signed-announcement.ts";
import {
  AgentError,
  type AgentSecurity,
  checkSecurity,
  onCertificateExpiry,
  peerOf,
  tlsOptionsOf,
} from "./agent-security.ts";
import { agentLimits } from "./limits.ts";
import type { agentServerMetrics } from "./metrics.ts";
import { heartbeatFrame, packetFrame, PacketReader } from "./packet-frames.ts";
import { errorMessage } from "../../../runtime/error-message.ts";

export interface AgentServerComponents {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: Handles<(typeof agentServerMetrics)["declarations"]>;
  /** Sends a packet to the group on every interface. */
  readonly multicast: (bytes: Uint8Array) => void;
}

interface Connection {
  readonly socket: TLSSocket;
  readonly nodeId: string;
  isPaused: boolean;
}

/** Why a connection was refused before authentication. Also a label value in metrics. */
type Refusal = "TOO_MANY_SOCKETS" | "HANDSHAKE" | "NO_NODE" | "OTHER_CLUSTER";

/**
 * The listener of a discovery agent, with one mutual-TLS connection for each sidecar. This class
 * owns the sockets, and `PacketRelay` decides what happens to packets.
 */
export class AgentServer {
  readonly #components: AgentServerComponents;
  readonly #server: Server;
  readonly #pump: EnginePump<Parameters<PacketRelay["handle"]>[0], RelayEffect>;
  readonly #connections = new Map<ConnectionId, Connection>();
  readonly #sockets: ConnectionAdmission;
  #security: AgentSecurity;
  #lastId = 0;

  /** @throws {AgentError} `CREDENTIALS_INVALID`. */
  constructor(security: AgentSecurity, components: AgentServerComponents) {
    checkSecurity(security);
    this.#security = security;
    this.#components = components;
    this.#pump = new EnginePump(new PacketRelay(), {
      clock: components.clock,
      timers: components.timers,
      perform: (effect) => {
        this.#perform(effect);
      },
    });
    this.#server = createServer({
      ...tlsOptionsOf(security),
      requestCert: true,
      rejectUnauthorized: true,
      handshakeTimeout: agentLimits.handshakeTimeoutMs,
    });
    this.#sockets = guardListener(this.#server, {
      max: agentLimits.unauthenticatedSockets,
      onEvict: () => {
        components.metrics.refused.inc({ reason: "TOO_MANY_SOCKETS" });
      },
    });
    this.#server.on("secureConnection", (socket: TLSSocket) => {
      this.#secured(socket);
    });
    this.#server.on("tlsClientError", (error: Error, socket: TLSSocket) => {
      this.#refuse("HANDSHAKE", socket, error.message);
    });
  }

  /** @returns the bound address. @throws {AgentError} `LISTEN_FAILED`. */
  async listen(bindAddress: {
    readonly host: string;
    readonly port: number;
  }): Promise<AddressInfo> {
    try {
      this.#server.listen(bindAddress.port, bindAddress.host);
      await once(this.#server, "listening");
    } catch (cause) {
      const reason = errorMessage(cause);
      const where = `${bindAddress.host} port ${String(bindAddress.port)}`;
      throw new AgentError("LISTEN_FAILED", `the agent cannot listen on ${where}: ${reason}`, {
        cause,
      });
    }
    this.#server.on("error", (error) => {
      this.#components.logger.error({ err: error }, "the agent's listener failed");
    });
    const address = this.#server.address();
    if (address === null || typeof address === "string") {
      throw new AgentError("LISTEN_FAILED", "the agent's listener has no port");
    }
    return address;
  }

  /** Passes a packet from the network to the sidecars of its namespace. */
  receiveFromNetwork(bytes: Uint8Array): void {
    this.#components.metrics.packets.inc({ from: "network" });
    const origin = announcedOrigin(bytes);
    if (origin?.clusterId !== this.#security.clusterId) return;
    this.#pump.handle({ type: "heard", namespace: origin.namespace, bytes });
  }

  /**
   * Uses these credentials from the next handshake on. Open connections stay.
   * @throws {AgentError} `CREDENTIALS_INVALID`, in which case nothing changes.
   */
  updateSecurity(security: AgentSecurity): void {
    checkSecurity(security);
    this.#security = security;
    this.#server.setSecureContext(tlsOptionsOf(security));
  }

  /** Closes all connections and stops listening. */
  async close(): Promise<void> {
    this.#pump.close();
    const closed = once(this.#server, "close");
    this.#server.close();
    this.#sockets.destroyAll();
    await closed;
  }

  #secured(socket: TLSSocket): void {
    // A reset is a normal way to close, but without a listener it would crash the process.
    socket.on("error", () => undefined);
    const peer = peerOf(socket);
    if (peer === undefined) return this.#refuse("NO_NODE", socket, "its certificate names no node");
    if (peer.clusterId !== this.#security.clusterId) {
      return this.#refuse("OTHER_CLUSTER", socket, `it belongs to cluster ${peer.clusterId}`);
    }
    // From here on, the relay limits the number of sidecars, with one connection for each.
    this.#sockets.exempt(socket);
    this.#lastId += 1;
    const id = this.#lastId;
    this.#connections.set(id, { socket, nodeId: peer.nodeId, isPaused: false });
    this.#read(id, socket);
    onCertificateExpiry({ peer, socket, timers: this.#components.timers }, () => {
      this.#disconnect(id, "CERTIFICATE_ENDED");
    });
    const { nodeId, namespace } = peer;
    this.#components.logger.debug({ peer: nodeId, namespace }, "a sidecar is connected");
    this.#pump.handle({ type: "opened", connection: id, nodeId, namespace });
    this.#components.metrics.sidecars.set({}, this.#connections.size);
  }

  #read(id: ConnectionId, socket: TLSSocket): void {
    const reader = new PacketReader({
      packet: (bytes) => {
        this.#components.metrics.packets.inc({ from: "sidecar" });
        this.#pump.handle({ type: "packet", connection: id, bytes });
      },
      heartbeat: () => undefined,
    });
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => {
      if (reader.push(chunk) !== undefined) this.#disconnect(id, "MALFORMED");
    });
    socket.on("close", () => {
      this.#remove(id);
    });
  }

  #perform(effect: RelayEffect): void {
    const { metrics, multicast } = this.#components;
    switch (effect.type) {
      case "multicast":
        multicast(effect.bytes);
        break;
      case "deliver":
        this.#write(effect.connections, packetFrame(effect.bytes));
        break;
      case "heartbeat":
        this.#write(effect.connections, heartbeatFrame());
        break;
      case "pause":
        this.#pause(effect.connection, effect.forMs);
        break;
      case "disconnect":
        this.#disconnect(effect.connection, effect.reason);
        break;
      case "dropped":
        metrics.dropped.inc({ from: effect.from });
        break;
      default:
        assertNever(effect);
    }
  }

  #write(ids: readonly ConnectionId[], frame: Uint8Array): void {
    for (const id of ids) {
      const socket = this.#connections.get(id)?.socket;
      if (socket === undefined) continue;
      if (socket.writableLength > agentLimits.bufferedBytes) this.#disconnect(id, "SLOW_READER");
      else socket.write(frame);
    }
  }

  #pause(id: ConnectionId, forMs: number): void {
    const connection = this.#connections.get(id);
    if (connection === undefined || connection.isPaused) return;
    connection.isPaused = true;
    connection.socket.pause();
    this.#components.timers.after(forMs, () => {
      connection.isPaused = false;
      connection.socket.resume();
    });
  }

  #disconnect(id: ConnectionId, reason: string): void {
    const connection = this.#connections.get(id);
    if (connection === undefined) return;
    this.#components.metrics.cut.inc({ reason });
    this.#components.logger.info({ peer: connection.nodeId, reason }, "disconnected a sidecar");
    this.#remove(id);
    this.#sockets.close(connection.socket);
    connection.socket.destroy();
  }

  #remove(id: ConnectionId): void {
    if (!this.#connections.delete(id)) return;
    this.#components.metrics.sidecars.set({}, this.#connections.size);
    this.#pump.handle({ type: "closed", connection: id });
  }

  /** Anybody can cause a refusal, so it is counted, but logged only at debug level. */
  #refuse(reason: Refusal, socket: TLSSocket, detail: string): void {
    this.#components.metrics.refused.inc({ reason });
    const address = socket.remoteAddress ?? "";
    this.#components.logger.debug({ address, reason, detail }, "refused a connection");
    socket.destroy();
  }
}
