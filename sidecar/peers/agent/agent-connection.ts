import { connect, type TLSSocket } from "node:tls";
import {
  AgentReconnector,
  type ReconnectorEffect,
  type ReconnectorInput,
} from "../discovery/index.ts";
import { assertNever, type Clock, type Random } from "../../../runtime/pure/ports.ts";
import {
  discoveryAgentRole,
  serverNameOfRole,
} from "../../../runtime/identity/certificate-name.ts";
import { EnginePump } from "../../../runtime/engine/engine-pump.ts";
import type { Handles, Logger, Timers } from "../../../runtime/index.ts";
import { type AgentSecurity, onCertificateExpiry, peerOf, tlsOptionsOf } from "./agent-security.ts";
import { agentLimits } from "./limits.ts";
import type { agentMetrics } from "./metrics.ts";
import { packetFrame, PacketReader } from "./packet-frames.ts";

export type { AgentSecurity } from "./agent-security.ts";
import { destroyOnError } from "../../../runtime/destroy-on-error.ts";

export interface AgentAddress {
  /** An IP address or a host name. In a pod, it is status.hostIP. */
  readonly host: string;
  readonly port: number;
}

export interface AgentConnectionComponents {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Handles<(typeof agentMetrics)["declarations"]>;
}

export interface AgentConnectionEvents {
  /** A packet has arrived from the agent. The receiver may retain `bytes`. */
  readonly packet: (bytes: Uint8Array) => void;
  /** The connection has opened or reopened, so the node should announce itself. */
  readonly up: () => void;
}

/**
 * A sidecar's connection to the discovery agent of its host, which is reopened when it is lost.
 * This class owns the socket, and `AgentReconnector` makes the decisions.
 */
export class AgentConnection {
  readonly #address: AgentAddress;
  readonly #components: AgentConnectionComponents;
  readonly #events: AgentConnectionEvents;
  readonly #reconnector: AgentReconnector;
  readonly #pump: EnginePump<ReconnectorInput, ReconnectorEffect>;
  #security: AgentSecurity;
  #socket: TLSSocket | undefined;
  /** The last reason that was logged, so that retries do not repeat it. */
  #loggedReason = "";

  constructor(
    { address, security }: { readonly address: AgentAddress; readonly security: AgentSecurity },
    components: AgentConnectionComponents,
    events: AgentConnectionEvents,
  ) {
    this.#address = address;
    this.#security = security;
    this.#components = components;
    this.#events = events;
    this.#reconnector = new AgentReconnector(components.random);
    this.#pump = new EnginePump(this.#reconnector, {
      clock: components.clock,
      timers: components.timers,
      perform: (effect) => {
        this.#perform(effect);
      },
    });
  }

  /** Starts connecting, and returns at once. */
  start(): void {
    this.#pump.handle({ type: "start" });
  }

  /** Sends a packet. Like UDP, it is dropped if the agent is unavailable or reads too slowly. */
  send(packet: Uint8Array): void {
    const socket = this.#socket;
    if (socket === undefined || !this.#reconnector.isOpen) return;
    if (socket.writableLength > agentLimits.bufferedBytes) return;
    socket.write(packetFrame(packet));
    this.#components.metrics.packetsSent.inc({});
  }

  /** Uses these credentials from the next connection on. */
  updateSecurity(security: AgentSecurity): void {
    this.#security = security;
  }

  /** Closes the connection after pending packets are written, and stops reconnecting. */
  stop(): void {
    this.#pump.handle({ type: "stop" });
    this.#pump.close();
  }

  #perform(effect: ReconnectorEffect): void {
    switch (effect.type) {
      case "connect":
        this.#connect();
        break;
      case "close":
        this.#close(effect.reason);
        break;
      case "up":
        this.#components.metrics.connected.set({}, 1);
        this.#events.up();
        break;
      default:
        assertNever(effect);
    }
  }

  #connect(): void {
    const { host, port } = this.#address;
    const socket = connect({
      host,
      port,
      ...tlsOptionsOf(this.#security),
      // The agent's certificate must have this name, whatever address was dialled. Certificates of
      // sidecars come from the same CA, but lack the name.
      servername: serverNameOfRole(discoveryAgentRole),
    });
    destroyOnError(socket);
    this.#socket = socket;
    let reason = "it ended the connection";
    socket.on("error", (error: Error) => {
      reason = error.message;
    });
    socket.on("close", () => {
      if (this.#socket === socket) this.#lost(reason);
    });
    socket.on("secureConnect", () => {
      if (this.#socket === socket) this.#secured(socket);
    });
  }

  #secured(socket: TLSSocket): void {
    const { clusterId } = this.#security;
    const peer = peerOf(socket);
    if (peer?.clusterId !== clusterId) {
      socket.destroy(new Error(`the agent does not belong to cluster ${clusterId}`));
      return;
    }
    onCertificateExpiry({ peer, socket, timers: this.#components.timers }, () => {
      socket.destroy(new Error("the agent's certificate has expired"));
    });
    const reader = new PacketReader({
      packet: (bytes) => {
        this.#components.metrics.packetsReceived.inc({});
        this.#events.packet(bytes);
      },
      heartbeat: () => undefined,
    });
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => {
      if (this.#socket !== socket) return;
      this.#pump.handle({ type: "heard" });
      const violation = reader.push(chunk);
      if (violation !== undefined) socket.destroy(new Error(violation));
    });
    this.#components.metrics.connections.inc({ result: "opened" });
    this.#loggedReason = "";
    this.#components.logger.info({ ...this.#address }, "connected to the discovery agent");
    this.#pump.handle({ type: "opened" });
  }

  #close(reason: Extract<ReconnectorEffect, { type: "close" }>["reason"]): void {
    const socket = this.#socket;
    this.#socket = undefined;
    this.#components.metrics.connected.set({}, 0);
    if (socket === undefined) return;
    if (reason === "STOPPED" && !socket.connecting) {
      // Let the goodbye go out, but do not wait long for an agent that does not read.
      this.#components.timers.after(closeGraceMs, () => socket.destroy());
      socket.end(() => socket.destroy());
      return;
    }
    socket.destroy();
    this.#reportLoss(reason === "SILENT" ? "it stopped answering" : "it did not answer in time");
  }

  #lost(reason: string): void {
    this.#socket = undefined;
    this.#components.metrics.connected.set({}, 0);
    this.#reportLoss(reason);
    this.#pump.handle({ type: "ended" });
  }

  #reportLoss(reason: string): void {
    this.#components.metrics.connections.inc({ result: "lost" });
    if (reason === this.#loggedReason) return;
    this.#loggedReason = reason;
    const fields = { ...this.#address, reason };
    this.#components.logger.warn(fields, "not connected to the discovery agent");
  }
}

/** How long the goodbye may take to be written. */
const closeGraceMs = 500;
