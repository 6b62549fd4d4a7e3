/**
 * Membership of the group on every interface that there is now: looks at the interfaces again and
 * again, joins where one came, lets go where one went. Decides nothing but when to look.
 */
import { networkInterfaces } from "node:os";
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { Handles, Logger, Timers } from "../../../runtime/index.ts";
import { LogThrottle } from "../../../runtime/log-throttle.ts";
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

/** What a member works with. */
export interface MulticastMemberComponents {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: Handles<(typeof multicastMetrics)["declarations"]>;
  /** @default os.networkInterfaces */
  readonly interfaces?: () => NetworkInterfaces;
}

/** What a member tells. */
export interface MulticastMemberEvents {
  /** @param bytes valid as long as it is held; @param fromAddress unproven. */
  readonly packet: (bytes: Uint8Array, fromAddress: string) => void;
  /**
   * Interfaces or their addresses changed: others may hear us now that did not.
   * @param addresses of the interfaces in use, those that others can dial.
   */
  readonly pathsChanged: (addresses: readonly string[]) => void;
}

/** A failed send may mean that an interface went; to look is cheap, but not for each packet. */
const lookAfterFailureMs = 200;

/** A member of the group. */
export class MulticastGroupMember {
  /** Complete, as they are used. */
  readonly settings: ResolvedMulticastSettings;
  readonly #components: MulticastMemberComponents;
  readonly #events: MulticastMemberEvents;
  readonly #sockets: MulticastSockets;
  readonly #logGap: LogThrottle;
  #addresses = "";
  #looking = false;
  #lookDueMs = Infinity;
  #cancelLook: (() => void) | undefined;
  #stopped = false;

  /** @throws {MulticastError} for settings outside their bounds. */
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
   * Joins on every interface there is now; those that come later are taken up within a period.
   * @throws {MulticastError} `BIND_FAILED`.
   */
  async start(): Promise<void> {
    await this.#look();
    if (this.paths().length === 0) {
      const { interfaces } = this.settings;
      this.#components.logger.warn({ interfaces }, "no network interface for multicast yet");
    }
    this.#lookLater(this.settings.periodMs);
  }

  /** Interfaces and families in use now. */
  paths(): readonly MulticastPath[] {
    return this.#sockets.paths();
  }

  /** Sends a packet on every path. @returns resolves when the system has taken or refused it. */
  send(packet: Uint8Array): Promise<void> {
    return this.#sockets.send(packet);
  }

  /** Closes the sockets; extra calls are harmless. */
  stop(): void {
    this.#stopped = true;
    this.#cancelLook?.();
    this.#sockets.close();
  }

  #failed(failure: MulticastFailure): void {
    const { operation, code } = failure;
    this.#components.metrics.errors.inc({ operation, code });
    if (this.#logGap.shouldLog(`${operation} ${code} ${failure.interfaceName}`)) {
      this.#components.logger.warn({ ...failure }, "multicast failed on a network interface");
    }
    if (operation !== "join") this.#lookLater(lookAfterFailureMs);
  }

  /** Looks after a while; what is planned sooner stays. */
  #lookLater(delayMs: number): void {
    const dueMs = this.#components.clock.nowMs() + delayMs;
    if (this.#stopped || this.#looking || this.#lookDueMs <= dueMs) return;
    this.#cancelLook?.();
    this.#lookDueMs = dueMs;
    this.#cancelLook = this.#components.timers.after(delayMs, () => {
      this.#lookDueMs = Infinity;
      void this.#lookAgain();
    });
  }

  async #lookAgain(): Promise<void> {
    try {
      await this.#look();
    } catch (error) {
      this.#components.logger.error({ err: error }, "cannot join the multicast group");
    }
    this.#lookLater(this.settings.periodMs);
  }

  async #look(): Promise<void> {
    this.#looking = true;
    try {
      const interfaces = (this.#components.interfaces ?? networkInterfaces)();
      const changed = await this.#sockets.use(selectPaths(interfaces, this.settings));
      if (this.#stopped) return;
      this.#components.metrics.paths.set({}, this.paths().length);
      const addresses = dialableAddresses(interfaces, this.settings);
      if (changed || addresses.join() !== this.#addresses) {
        this.#addresses = addresses.join();
        this.#events.pathsChanged(addresses);
      }
    } finally {
      this.#looking = false;
    }
  }
}
