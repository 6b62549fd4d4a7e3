import type { Neighbourhood } from "../peers/neighbourhood.ts";
import type { PeerConnection } from "../peers/transport/ports.ts";
import type { Capabilities } from "./host/capabilities.ts";
import type { Demands } from "./host/demands.ts";
import type { HostComponents } from "./host/host-components.ts";

/** How often the Capabilities get the current round-trip times. */
const periodMs = 1_000;
/** The period once the newest connection is this old, because pings are rarer then. */
const settledPeriodMs = 10_000;
/** Demands only show them, and a report costs each idle one a tick. */
const demandPeriodMs = 30_000;

interface NodeParts {
  readonly neighbourhood: Neighbourhood;
  readonly demands: Demands;
  readonly capabilities: Capabilities;
}

/** Reports the round-trip times of a node's connections to its Capabilities and Demands. */
export class RoundTrips {
  readonly #node: NodeParts;
  readonly #time: Pick<HostComponents, "clock" | "timers">;
  /** When the Demands get the round-trip time of each connection next. */
  readonly #dueAtMs = new WeakMap<PeerConnection, number>();
  #cancel: (() => void) | undefined;
  /** How many more reports follow at the short period. */
  #settlingReports = 0;
  #isClosed = false;

  constructor(node: NodeParts, time: Pick<HostComponents, "clock" | "timers">) {
    this.#node = node;
    this.#time = time;
  }

  connectionUp(): void {
    if (this.#settlingReports === 0) this.#schedule(periodMs);
    this.#settlingReports = settledPeriodMs / periodMs;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancel?.();
  }

  #schedule(delayMs: number): void {
    if (this.#isClosed) return;
    this.#cancel?.();
    this.#cancel = this.#time.timers.after(delayMs, () => {
      for (const connection of this.#node.neighbourhood.connections()) this.#report(connection);
      this.#settlingReports = Math.max(0, this.#settlingReports - 1);
      this.#schedule(this.#settlingReports > 0 ? periodMs : settledPeriodMs);
    });
  }

  #report(connection: PeerConnection): void {
    const { capabilities, demands } = this.#node;
    const { nodeId } = connection.peer;
    const { rttMs } = connection;
    if (rttMs === undefined) return;
    for (const pool of capabilities.hosts.values()) pool.notify({ type: "rtt", nodeId, rttMs });
    const nowMs = this.#time.clock.nowMs();
    if (nowMs < (this.#dueAtMs.get(connection) ?? 0)) return;
    this.#dueAtMs.set(connection, nowMs + demandPeriodMs);
    for (const host of demands.hosts.values()) host.rtt(nodeId, rttMs);
  }
}
