import { type Result, unknownResource } from "../../refusals/refusal.ts";
import { parseTicket } from "../core/ticket.ts";
import type { WorkService } from "./work-service.ts";

/**
 * The service as a pod's own programs get it. A Demand for which the sidecar only stands by does
 * not select the pod, so it is as unknown to them as it is at every other worker.
 */
export function withoutStandbys(
  service: WorkService,
  isStandby: (demand: string) => boolean,
): WorkService {
  const demands = () => service.demands().filter(({ name }) => !isStandby(name));
  const refusalFor = (demand: string): Result<never> | undefined => {
    if (!isStandby(demand)) return undefined;
    const known = demands().map(({ name }) => name);
    return unknownResource("Demand", demand, known);
  };
  const byName = (demand: string): Promise<Result<never>> | undefined => {
    const refused = refusalFor(demand);
    return refused && Promise.resolve(refused);
  };
  const demandOf = (ticket: string): string => parseTicket(ticket)?.demand ?? "";
  return {
    ...service,
    demands,
    contractOf: (kind, name) =>
      kind === "demand" && isStandby(name) ? undefined : service.contractOf(kind, name),
    demand: (name) => refusalFor(name) ?? service.demand(name),
    add: (...args) => byName(args[0]) ?? service.add(...args),
    items: (...args) => byName(args[0]) ?? service.items(...args),
    bulk: (...args) => byName(args[0]) ?? service.bulk(...args),
    setPaused: (...args) => byName(args[0]) ?? service.setPaused(...args),
    batch: (...args) => byName(args[0]) ?? service.batch(...args),
    liftHolds: (...args) => byName(args[0]) ?? service.liftHolds(...args),
    subscribeOutcomes: (...args) => refusalFor(args[0]) ?? service.subscribeOutcomes(...args),
    watch: (ticket, waiter) => !isStandby(demandOf(ticket)) && service.watch(ticket, waiter),
    item: (ticket) => byName(demandOf(ticket)) ?? service.item(ticket),
    explain: (ticket) => byName(demandOf(ticket)) ?? service.explain(ticket),
    waitForItem: (...args) => byName(demandOf(args[0])) ?? service.waitForItem(...args),
    cancel: (ticket) => byName(demandOf(ticket)) ?? service.cancel(ticket),
    redrive: (...args) => byName(demandOf(args[0])) ?? service.redrive(...args),
  };
}
