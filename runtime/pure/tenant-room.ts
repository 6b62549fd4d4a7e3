/**
 * How tenants share a limited room: a queue, a level of batches, or a line of adds that wait.
 *
 * A named tenant may have eight times what it leaves free. So a tenant that is alone gets eight
 * ninths, and several that flood at once converge on equal parts. Nobody needs to know how many
 * tenants there are. Two exceptions keep each limit usable:
 * - Jobs without a tenant may fill the whole room.
 * - A tenant that has nothing needs only free room. Otherwise a queue of one job would take none.
 *
 * Source: A. Choudhury, E. Hahne, "Dynamic Queue Length Thresholds for Shared-Memory Packet
 * Switches", IEEE/ACM Transactions on Networking, 1998.
 */
import { ChurnMap } from "./collections/churn-map.ts";

const roomFactor = 8;

/** The part of a room that a named tenant gets while it is alone. */
export const loneTenantShare = roomFactor / (roomFactor + 1);

/** The rule, as refusals state it. */
export const tenantRoomRule = "A tenant may have eight times what it leaves free";

export interface Amount {
  readonly jobs: number;
  readonly bytes: number;
}

export interface RoomLimits {
  readonly maxJobs: number;
  readonly maxBytes: number;
}

/** Whether a named tenant that has `own`, and leaves `free`, has too much. */
export function exceedsRoom(own: number, free: number): boolean {
  return own > roomFactor * free;
}

/**
 * How much of a room is used. Above 1, it has too much in all, or of one tenant.
 * @param own a named tenant's part of `used`, or 0.
 */
export function usedShareOf(used: number, own: number, limit: number): number {
  const ownLimit = Math.max(1, roomFactor * (limit - used + own));
  return Math.max(used / Math.max(1, limit), ((roomFactor + 1) * own) / ownLimit);
}

/** Counts the jobs in a room and their bytes, in all and for each named tenant. */
export class TenantUsage implements Amount {
  jobs = 0;
  bytes = 0;
  /** No part is empty. */
  readonly #parts = new ChurnMap<
    string,
    { readonly tenant: string; jobs: number; bytes: number }
  >();

  /** Whether any of the jobs has a named tenant. */
  get hasParts(): boolean {
    return this.#parts.size > 0;
  }

  /** Counts a job that enters (1) or leaves (-1). */
  count(tenant: string | undefined, sizeBytes: number, change: 1 | -1): void {
    this.jobs += change;
    this.bytes += change * sizeBytes;
    if (!tenant) return;
    const part = this.#parts.get(tenant) ?? { tenant, jobs: 0, bytes: 0 };
    if (part.jobs === 0) this.#parts.set(tenant, part);
    part.jobs += change;
    part.bytes += change * sizeBytes;
    if (part.jobs === 0) this.#parts.delete(tenant);
  }

  /** @returns undefined unless the tenant is named and has something. */
  partOf(tenant: string | undefined): Amount | undefined {
    return tenant ? this.#parts.get(tenant) : undefined;
  }

  parts(): Iterable<Amount & { readonly tenant: string }> {
    return this.#parts.values();
  }

  /** Whether the rule for tenants keeps one more job out. The caller checks the limits as such. */
  isFullFor(tenant: string | undefined, sizeBytes: number, limits: RoomLimits): boolean {
    const own = this.partOf(tenant);
    if (own === undefined) return false;
    return (
      exceedsRoom(own.jobs + 1, limits.maxJobs - this.jobs - 1) ||
      exceedsRoom(own.bytes + sizeBytes, limits.maxBytes - this.bytes - sizeBytes)
    );
  }
}
