/**
 * The loop between the announcer, the key and the ways that announcements go: what the announcer
 * sends is dated, marked and sent every way; what arrives and is believed goes to the list of
 * neighbours under the way that it came.
 */
import type { DemandSummary } from "../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import {
  Announcer,
  type AnnouncementRefusal,
  type AnnouncementSource,
  type AnnouncerEffect,
  type AnnouncerInput,
  type NeighbourInput,
} from "./discovery/index.ts";
import { assertNever, type Clock, type Random } from "../../runtime/pure/ports.ts";
import type { Logger, Timers, WallClock } from "../../runtime/index.ts";
import { EnginePump } from "../../runtime/engine-pump.ts";
import { LogThrottle } from "../../runtime/log-throttle.ts";
import { type AnnouncementKey, openAnnouncement, signAnnouncement } from "./signed-announcement.ts";

/** Who announces. */
export interface AnnouncementsOptions {
  /** Cluster, namespace and their key, by `announcementKey`. */
  readonly key: AnnouncementKey;
  /** This node, as its certificate names it. */
  readonly nodeId: string;
  /** This start of the node. */
  readonly incarnation: number;
  /** Port of the peer listener as it is bound. */
  readonly sessionPort: number;
  /** SHA-256 of the leaf certificate; empty when there is none. */
  readonly fingerprint: Uint8Array;
  /** Addresses to be dialled at; empty: those that `announceFrom` names. */
  readonly advertiseAddresses: readonly string[];
  /** Time between announcements, ms. */
  readonly periodMs: number;
}

/** What it works with. */
export interface AnnouncementsComponents {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** The list of neighbours. */
  readonly tell: (input: NeighbourInput) => void;
}

/** A way that packets go; those that come by it are given to `receive`. */
export interface AnnouncementWay {
  readonly source: AnnouncementSource;
  /** @returns resolves when the packet is out of our hands; never rejects. */
  readonly send: (packet: Uint8Array) => Promise<void>;
  /** A packet that came by it was not believed: counted there. */
  readonly refused: (reason: AnnouncementRefusal) => void;
  readonly stop: () => void;
}

/** Refusals that tell of a configuration to mend; the others are normal on a shared network. */
const alarming: ReadonlySet<AnnouncementRefusal> = new Set([
  "BAD_MARK",
  "OWN_NODE_ID",
  "TIME_WINDOW",
  "TOO_MANY_NODES",
  "UNKNOWN_VERSION",
]);

/** Announcements of one node. */
export class Announcements {
  readonly #options: AnnouncementsOptions;
  readonly #components: AnnouncementsComponents;
  readonly #pump: EnginePump<AnnouncerInput, AnnouncerEffect>;
  readonly #ways = new Map<AnnouncementSource, AnnouncementWay>();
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
    const { nodeId, incarnation, sessionPort, fingerprint, periodMs } = options;
    const announced = { clusterId, namespace, nodeId, incarnation, sessionPort, fingerprint };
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

  /** One more way, from now on. */
  add(way: AnnouncementWay): void {
    this.#ways.set(way.source, way);
  }

  /** One that could not be opened is ended and no longer used. */
  remove(source: AnnouncementSource): void {
    this.#ways.get(source)?.stop();
    this.#ways.delete(source);
  }

  /** Announces this node from now on. */
  start(): void {
    this.#pump.handle({ type: "start" });
  }

  /** Says which demands this node holds, with their counts. */
  setDemands(demands: readonly DemandSummary[]): void {
    this.#pump.handle({ type: "demandsChanged", demands });
  }

  /** Says with which certificate this node proves itself from now on. */
  setFingerprint(fingerprint: Uint8Array): void {
    this.#pump.handle({ type: "certificateChanged", fingerprint });
  }

  /** Others may hear us now that did not: announced at once. */
  announce(): void {
    this.#pump.handle({ type: "pathsChanged", addresses: this.#addresses });
  }

  /** As `announce`, from these addresses unless others were configured. */
  announceFrom(addresses: readonly string[]): void {
    if (this.#options.advertiseAddresses.length === 0) this.#addresses = addresses;
    this.announce();
  }

  /** A packet came, from anybody. @param fromAddress unproven; empty when it is not known. */
  receive(source: AnnouncementSource, bytes: Uint8Array, fromAddress: string): void {
    if (this.#stopped) return;
    const opened = openAnnouncement(bytes, this.#options.key);
    if (!opened.ok) {
      this.#refused(source, opened.reason);
      return;
    }
    const receivedAtEpochMs = this.#components.wallClock.nowEpochMs();
    const { announcement } = opened;
    this.#pump.handle({ type: "received", source, announcement, fromAddress, receivedAtEpochMs });
  }

  /** Says goodbye and ends every way; extra calls are harmless. */
  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#pump.handle({ type: "stop" });
    this.#stopped = true;
    this.#pump.close();
    await this.#lastSend;
    for (const way of this.#ways.values()) way.stop();
  }

  #perform(effect: AnnouncerEffect): void {
    switch (effect.type) {
      case "send": {
        const sentAtMs = BigInt(Math.round(this.#components.wallClock.nowEpochMs()));
        const packet = signAnnouncement({ ...effect.announcement, sentAtMs }, this.#options.key);
        this.#lastSend = Promise.all([...this.#ways.values()].map((way) => way.send(packet)));
        break;
      }
      case "heard": {
        const { source, sighting } = effect;
        this.#components.tell({ type: "sighted", source, sighting });
        break;
      }
      case "left":
        this.#components.tell(effect);
        break;
      case "refused":
        this.#refused(effect.source, effect.reason);
        break;
      default:
        assertNever(effect);
    }
  }

  #refused(source: AnnouncementSource, reason: AnnouncementRefusal): void {
    this.#ways.get(source)?.refused(reason);
    if (alarming.has(reason) && this.#logGap.shouldLog(`${source} ${reason}`)) {
      this.#components.logger.warn({ source, reason }, "announcement refused");
    }
  }
}
