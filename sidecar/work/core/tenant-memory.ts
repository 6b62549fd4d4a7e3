/**
 * The rule of runtime/pure/tenant-room.ts, for memory. A tenant is charged for its open jobs and
 * their requests. Its keys, errors and checkpoints count only against what it leaves free.
 */
import { exceedsRoom } from "../../../runtime/pure/tenant-room.ts";
import { type Charge, chargeOf, type Growth, recordBytes } from "./memory-charge.ts";

/** Whether a named tenant with these jobs has too much of a memory, of which `used` is taken. */
export function exceedsMemoryRoom({ jobs, bytes }: Growth, used: Charge, limit: Charge): boolean {
  const own = chargeOf(jobs * recordBytes.job, bytes);
  return (
    exceedsRoom(own.heapBytes, limit.heapBytes - used.heapBytes) ||
    exceedsRoom(own.totalBytes, limit.totalBytes - used.totalBytes)
  );
}
