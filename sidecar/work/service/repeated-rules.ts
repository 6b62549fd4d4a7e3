/** An add may have an ambiguous rule only if its schedule has it. See ../queue/scheduling.ts. */
import { ambiguityOf, formatCronRefusal } from "../../../runtime/pure/cron-rule.ts";
import type { Refusal } from "../../refusals/refusal.ts";
import type { AddOptions } from "../core/add-options.ts";
import type { WorkService } from "./work-service.ts";
import { listCall } from "../wire/call-messages.ts";

/** Its key may also have the dead schedules of invalid adds, which come later in a list. */
const limit = 100;

/**
 * @returns undefined if the add has no such rule, and so need not wait for the queue. Otherwise it
 *   resolves to the refusal, if there is one.
 */
export function checkRepeatedRule(
  demand: string,
  { cron, timeZone = "UTC", uniqueKey, tenant = "", kind = "" }: AddOptions,
  call: WorkService["call"],
): Promise<Refusal | undefined> | undefined {
  const wrong = cron === undefined ? undefined : ambiguityOf({ cron, timeZone });
  if (wrong === undefined) return undefined;
  const filter = { uniqueKey, tenant, kind, isSchedule: true };
  return call(listCall(demand, { filter, limit })).then((page) => {
    if (!page.ok) return page.refusal;
    const stored = page.value.jobs.find(({ outcome }) => outcome === undefined)?.schedule;
    const isRepeat = stored !== undefined && stored.cron === cron && stored.timeZone === timeZone;
    return isRepeat ? undefined : { code: "INVALID_ARGUMENT", detail: formatCronRefusal(wrong) };
  });
}
