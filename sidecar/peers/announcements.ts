import type { DemandSummary } from "../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import {
  Announcer,
  type AnnouncementRefusal,
  type AnnouncementSource,
  type AnnouncerEffect,
  type AnnouncerInput,
  discoveryLimits,
  type Endpoint,
  endpointsOf,
  type NeighbourInput,
} from "./discovery/index.ts";
import { assertNever, type Clock, type Random } from "../../runtime/pure/ports.ts";
import type { Logger, Timers, WallClock } from "../../runtime/index.ts";
import { EnginePump } from "../../runtime/engine/engine-pump.ts";
import { LogThrottle } from "../../runtime/observe/log-throttle.ts";
import {
  type AnnouncementKey,
  verifyAnnouncement,
  signAnnouncement,
} from "./signed-announcement.ts";

export interface AnnouncementsOptions {
  /** The cluster, the namespace and their key. See `announcementKey`. */
  readonly key: AnnouncementKey;
  /** This node, as its certificate names it. */
  readonly nodeId: string;
  /** The incarnation of this node. */
  readonly incarnation: number;
  /** The bound port of the peer listener. */
  readonly peerPort: number;
  /** SHA-256 of the leaf certificate. Empty if there is none. */
  readonly fingerprint: Uint8Array;
  /** The addresses that peers should dial. If empty, those passed to `announceFrom` are used. */
  readonly advertiseAddresses: readonly string[];
  /** The interval between announcements. */
  readonly periodMs: number;
}

export interface AnnouncementsComponents {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** Passes an input to the neighbour list. */
  readonly updateNeighbours: (input: NeighbourInput) => void;
  /** Called when another process announces itself under this node's id. */
  readonly onNamesake?: ((endpoints: readonly Endpoint[]) => void) | undefined;
}

/** Sends packets by multicast or through the agent. Its owner passes received ones to `receive`. */
export interface AnnouncementTransport {
  readonly source: AnnouncementSource;
  /** Resolves when the packet has been handed off. Never rejects. */
  readonly send: (packet: Uint8Array) => Promise<void>;
  /** Called when a packet from this transport was refused, for metrics. */
  readonly refused: (reason: AnnouncementRefusal) => void;
  readonly stop: () => void;
}

/**
 * Refusals that suggest a misconfiguration and are logged. Others are normal on shared networks.
 */
const loggedRefusals: ReadonlySet<AnnouncementRefusal> = new Set([
  "BAD_MARK",
  "OWN_NODE_ID",
  "TIME_WINDOW",
  "TOO_MANY_NODES",
  "UNKNOWN_VERSION",
]);

/**
 * Drives the `Announcer`. It timestamps and signs outgoing announcements and sends them on every
 * transport. It verifies incoming ones and passes them to the neighbour list, with their source.
 */
export class Announcements {
  readonly #options: AnnouncementsOptions;
  readonly #components: AnnouncementsComponents;
  readonly #pump: EnginePump<AnnouncerInput, AnnouncerEffect>;
  readonly #transports = new Map<AnnouncementSource, AnnouncementTransport>();
  readonly #logGap: LogThrottle;
  #lastSend: Promise<unknown> = Promise.resolve();
  #addresses: readonly string[];
  #stopped = false;

  constructor(options: AnnouncementsOptions, components: AnnouncementsComponents) {
    this.#options = options;
    this.#components = components;
    this.#logGap = new LogThrottle(components.clock);
    this.#addresses = options.advertiseAddresses;
    const { clusterId, namespace } = options.key;
    const { nodeId, incarnation, peerPort, fingerprint, periodMs } = options;
    const announced = {
      clusterId,
      namespace,
      nodeId,
      incarnation,
      peerPort,
      fingerprint,
    };
    const announcer = new Announcer(
      { ...announced, addresses: options.advertiseAddresses, periodMs },
      components.random,
    );
    this.#pump = new EnginePump(announcer, {
      ...components,
      perform: (effect) => {
        this.#perform(effect);
      },
    });
  }

  add(transport: AnnouncementTransport): void {
    this.#transports.set(transport.source, transport);
  }

  /** Stops and removes a transport that could not be opened. */
  remove(source: AnnouncementSource): void {
    this.#transports.get(source)?.stop();
    this.#transports.delete(source);
  }

  /** Starts announcing this node. */
  start(): void {
    this.#pump.handle({ type: "start" });
  }

  /** Sets the demands that this node holds, with their counts. */
  setDemands(demands: readonly DemandSummary[]): void {
    this.#pump.handle({ type: "demandsChanged", demands });
  }

  /** Sets the fingerprint of this node's current certificate. */
  setFingerprint(fingerprint: Uint8Array): void {
    this.#pump.handle({ type: "certificateChanged", fingerprint });
  }

  /** Announces at once, because nodes that could not hear us before may hear us now. */
  announce(): void {
    this.#pump.handle({ type: "pathsChanged", addresses: this.#addresses });
  }

  /** Like `announce`, with these addresses unless others are configured. */
  announceFrom(addresses: readonly string[]): void {
    if (this.#options.advertiseAddresses.length === 0) this.#addresses = addresses;
    this.announce();
  }

  /** Handles an untrusted packet. @param fromAddress Not authenticated, and empty if unknown. */
  receive(source: AnnouncementSource, bytes: Uint8Array, fromAddress: string): void {
    if (this.#stopped) return;
    const verified = verifyAnnouncement(bytes, this.#options.key);
    if (!verified.ok) {
      this.#refused(source, verified.reason);
      return;
    }
    const receivedAtEpochMs = this.#components.wallClock.nowEpochMs();
    const { announcement } = verified;
    const { nodeId, incarnation } = this.#options;
    if (announcement.nodeId === nodeId && Number(announcement.incarnation) !== incarnation) {
      const endpoints = endpointsOf(announcement, fromAddress);
      this.#components.onNamesake?.(endpoints.slice(0, discoveryLimits.addressesPerNode));
    }
    this.#pump.handle({ type: "received", source, announcement, fromAddress, receivedAtEpochMs });
  }

  /** Sends a goodbye and stops all transports. Idempotent. */
  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#pump.handle({ type: "stop" });
    this.#stopped = true;
    this.#pump.close();
    await this.#lastSend;
    for (const transport of this.#transports.values()) transport.stop();
  }

  #perform(effect: AnnouncerEffect): void {
    switch (effect.type) {
      case "send": {
        const sentAtMs = BigInt(Math.round(this.#components.wallClock.nowEpochMs()));
        const packet = signAnnouncement({ ...effect.announcement, sentAtMs }, this.#options.key);
        this.#lastSend = Promise.all(
          [...this.#transports.values()].map((transport) => transport.send(packet)),
        );
        break;
      }
      case "heard": {
        const { source, sighting } = effect;
        this.#components.updateNeighbours({ type: "sighted", source, sighting });
        break;
      }
      case "left":
        this.#components.updateNeighbours(effect);
        break;
      case "refused":
        this.#refused(effect.source, effect.reason);
        break;
      default:
        assertNever(effect);
    }
  }

  #refused(source: AnnouncementSource, reason: AnnouncementRefusal): void {
    this.#transports.get(source)?.refused(reason);
    if (loggedRefusals.has(reason) && this.#logGap.shouldLog(`${source} ${reason}`)) {
      this.#components.logger.warn({ source, reason }, "announcement refused");
    }
  }
}
