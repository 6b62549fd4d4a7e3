import type { EventStream } from "../../../http/server/event-stream.ts";
import type { WorkContext } from "./work-context.ts";
import type { Unsubscribe } from "../../service/work-service.ts";

interface Presence {
  readonly stream: EventStream;
  readonly leases: Map<string, Unsubscribe>;
}

/**
 * The presences of HTTP workers. A presence is an event stream that a worker holds open in place of
 * sending heartbeats: leases that were pulled with its id are renewed until the stream closes. When
 * such a lease ends and the worker has not settled it, the registry sends `lease-ended` there.
 */
export class PresenceRegistry {
  readonly #node: WorkContext["node"];
  readonly #open = new Map<string, Presence>();
  readonly #presenceOf = new Map<string, string>();

  constructor(node: WorkContext["node"]) {
    this.#node = node;
  }

  /** Registers the stream that gets the events for leases of this presence. */
  open(id: string, stream: EventStream): void {
    this.#open.set(id, { stream, leases: new Map() });
  }

  /** Removes the presence, and stops watching its leases. */
  close(id: string): void {
    const presence = this.#open.get(id);
    this.#open.delete(id);
    for (const [lease, unsubscribe] of presence?.leases ?? []) {
      this.#presenceOf.delete(lease);
      unsubscribe();
    }
  }

  /** Watches a lease that was pulled with this presence. */
  granted(id: string, lease: string): void {
    const presence = this.#open.get(id);
    if (presence === undefined) return;
    this.#presenceOf.set(lease, id);
    const unsubscribe = this.#node.work.onLeaseEnded(lease, (reason) => {
      this.settled(lease);
      presence.stream.push(() => ({ event: "lease-ended", data: { lease, reason } }));
    });
    presence.leases.set(lease, unsubscribe);
  }

  /** Stops watching a lease that the application has settled itself. */
  settled(lease: string): void {
    const id = this.#presenceOf.get(lease);
    if (id === undefined) return;
    this.#presenceOf.delete(lease);
    const leases = this.#open.get(id)?.leases;
    leases?.get(lease)?.();
    leases?.delete(lease);
  }
}
