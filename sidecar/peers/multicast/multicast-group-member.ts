import { networkInterfaces } from "node:os";
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { Handles, Logger, Timers } from "../../../runtime/index.ts";
import { LogThrottle } from "../../../runtime/observe/log-throttle.ts";
import type { multicastMetrics } from "./metrics.ts";
import {
  dialableAddresses,
  type MulticastPath,
  type NetworkInterfaces,
  selectPaths,
} from "./multicast-path.ts";
import {
  type MulticastSettings,
  type ResolvedMulticastSettings,
  resolveMulticastSettings,
} from "./multicast-settings.ts";
import { type MulticastFailure, MulticastSockets } from "./multicast-sockets.ts";

export interface MulticastMemberComponents {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: Handles<(typeof multicastMetrics)["declarations"]>;
  /** @default os.networkInterfaces */
  readonly interfaces?: () => NetworkInterfaces;
}

export interface MulticastMemberEvents {
  /** The receiver may retain `bytes`. `fromAddress` is not authenticated. */
  readonly packet: (bytes: Uint8Array, fromAddress: string) => void;
  /**
   * The interfaces or their addresses have changed, so more nodes may be able to hear us.
   * @param addresses The addresses of the interfaces in use that other nodes can dial.
   */
  readonly pathsChanged: (addresses: readonly string[]) => void;
}

/** A failure may mean that an interface is gone. The delay avoids a poll for each failed packet. */
const pollAfterFailureMs = 200;

/**
 * Keeps a membership of the multicast group on every interface. It polls the interfaces, joins the
 * group on new ones, and closes the sockets of those that are gone.
 */
export class MulticastGroupMember {
  /** The settings, with defaults applied. */
  readonly settings: ResolvedMulticastSettings;
  readonly #components: MulticastMemberComponents;
  readonly #events: MulticastMemberEvents;
  readonly #sockets: MulticastSockets;
  readonly #logGap: LogThrottle;
  #addresses = "";
  #polling = false;
  #pollDueMs = Infinity;
  #cancelPoll: (() => void) | undefined;
  #stopped = false;

  /** @throws {MulticastError} for invalid settings. */
  constructor(
    settings: MulticastSettings,
    components: MulticastMemberComponents,
    events: MulticastMemberEvents,
  ) {
    this.settings = resolveMulticastSettings(settings);
    this.#components = components;
    this.#events = events;
    this.#logGap = new LogThrottle(components.clock);
    this.#sockets = new MulticastSockets(this.settings, {
      packet: (bytes, fromAddress) => {
        if (this.#stopped) return;
        components.metrics.packetsReceived.inc({});
        events.packet(bytes, fromAddress);
      },
      sent: () => {
        components.metrics.packetsSent.inc({});
      },
      failed: (failure) => {
        this.#failed(failure);
      },
    });
  }

  /**
   * Joins the group on all current interfaces. Later ones are picked up within one period.
   * @throws {MulticastError} `BIND_FAILED`.
   */
  async start(): Promise<void> {
    await this.#poll();
    if (this.paths().length === 0) {
      const { interfaces } = this.settings;
      this.#components.logger.warn({ interfaces }, "no network interface for multicast yet");
    }
    this.#schedulePoll(this.settings.periodMs);
  }

  /** The interfaces and address families that are in use. */
  paths(): readonly MulticastPath[] {
    return this.#sockets.paths();
  }

  /** Sends a packet on every path. Resolves when the system has accepted or refused it. */
  send(packet: Uint8Array): Promise<void> {
    return this.#sockets.send(packet);
  }

  /** Closes the sockets. Idempotent. */
  stop(): void {
    this.#stopped = true;
    this.#cancelPoll?.();
    this.#sockets.close();
  }

  #failed(failure: MulticastFailure): void {
    const { operation, code } = failure;
    this.#components.metrics.errors.inc({ operation, code });
    if (this.#logGap.shouldLog(`${operation} ${code} ${failure.interfaceName}`)) {
      this.#components.logger.warn({ ...failure }, "multicast failed on a network interface");
    }
    if (operation !== "join") this.#schedulePoll(pollAfterFailureMs);
  }

  /** Schedules a poll, unless an earlier one is already scheduled. */
  #schedulePoll(delayMs: number): void {
    const dueMs = this.#components.clock.nowMs() + delayMs;
    if (this.#stopped || this.#polling || this.#pollDueMs <= dueMs) return;
    this.#cancelPoll?.();
    this.#pollDueMs = dueMs;
    this.#cancelPoll = this.#components.timers.after(delayMs, () => {
      this.#pollDueMs = Infinity;
      void this.#pollAndReschedule();
    });
  }

  async #pollAndReschedule(): Promise<void> {
    try {
      await this.#poll();
    } catch (error) {
      this.#components.logger.error({ err: error }, "cannot join the multicast group");
    }
    this.#schedulePoll(this.settings.periodMs);
  }

  async #poll(): Promise<void> {
    this.#polling = true;
    try {
      const interfaces = (this.#components.interfaces ?? networkInterfaces)();
      const changed = await this.#sockets.setPaths(selectPaths(interfaces, this.settings));
      if (this.#stopped) return;
      this.#components.metrics.paths.set({}, this.paths().length);
      const addresses = dialableAddresses(interfaces, this.settings);
      if (changed || addresses.join() !== this.#addresses) {
        this.#addresses = addresses.join();
        this.#events.pathsChanged(addresses);
      }
    } finally {
      this.#polling = false;
    }
  }
}
