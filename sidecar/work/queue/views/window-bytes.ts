/** How tenants share the bytes of a window (../window/window.ts). */
import { exceedsRoom } from "../../../../runtime/pure/tenant-room.ts";
import type { DemandState } from "../demand-state.ts";

/** The size of the tenant's next row is not known, so it assumes the mean of its jobs. */
export function lacksWindowBytes({ store, windowBytes }: DemandState, tenant: string): boolean {
  const free = windowBytes - store.openBytes;
  if (free <= 0) return store.counts().running > 0;
  const { openJobs = 0, openBytes = 0 } = (tenant && store.tenants.find(tenant)) || {};
  const nextBytes = openBytes / openJobs;
  return openJobs > 0 && exceedsRoom(openBytes + nextBytes, free - nextBytes);
}
