/** Says what comes of running a schedule now. The queue reports success in any case. */
import {
  countJobs,
  formatTenant,
  oneLine,
  readTenant,
  type SidecarEndpoint,
} from "../inspect/index.ts";
import type { ChangeResult, ListedJob } from "./api.ts";

/** Call it before the change. It returns undefined for a job that is no running schedule. */
export async function foreseeRun(
  endpoints: readonly SidecarEndpoint[],
  { demand, tenant = "", schedule, state }: ListedJob,
): Promise<Omit<ChangeResult, "changed"> | undefined> {
  if (schedule === undefined || state === "dead") return undefined;
  const { uniqueKey } = schedule;
  const filter = { tenant, uniqueKey, isSchedule: false, state: "ready" } as const;
  const { ready } = await countJobs(endpoints, { demand, filter });
  const { pause, heldBackBy } = await readTenant(endpoints, { demand, tenant });
  const reason = pause?.reason ? ` Reason: ${oneLine(pause.reason)}` : "";
  return {
    summary: ready > 0 ? "A run was already waiting, so no second one was added." : undefined,
    problems: [
      ...(pause
        ? [`It does not run while the tenant ${formatTenant(tenant)} is paused.${reason}`]
        : []),
      ...(heldBackBy.includes("demand.pause")
        ? [`It does not run while ${demand} is paused.`]
        : []),
    ],
  };
}
