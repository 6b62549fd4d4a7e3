/** Finds the pods of Demands, and sends calls to their primaries. */
import { type Fetched, InspectError, type SidecarEndpoint } from "../inspect/index.ts";
import type { Coverage } from "./api.ts";
import type { ConsoleSource, SourceDemand, SourceEndpoints, SourceStatus } from "./source.ts";

/** Some Demands, and their pods. The primaries come first among the endpoints. */
export interface Queues extends SourceEndpoints {
  readonly status: SourceStatus;
  readonly demands: readonly SourceDemand[];
  /** The pods that may have further Demands, which nobody has reported yet. */
  readonly unheardPods: readonly string[];
}

/**
 * Other pods are left out, so that nobody runs a program in them for a token.
 * @param demand By default, all.
 * @throws {InspectError} `UNKNOWN_DEMAND`, `NOTHING_ANSWERS`.
 */
export async function findQueues(source: ConsoleSource, demand?: string): Promise<Queues> {
  const [status, all] = await Promise.all([source.status(demand), source.endpoints(demand)]);
  const demands = status.demands.filter(({ name }) => name === (demand ?? name));
  if (demands.length === 0 && demand !== undefined) {
    // The Demands of a folder are known only from its sidecars.
    const [silent] = status.silent;
    if (silent === undefined) throw unknownDemand(demand);
    const text = `the sidecar of ${silent.pod} does not answer: ${silent.reason}`;
    throw new InspectError("NOTHING_ANSWERS", text, `It may have the Demand ${demand}.`);
  }
  const unheardPods = demand === undefined ? status.unheardPods : [];
  const pods = new Set([...demands.flatMap((it) => it.pods), ...unheardPods]);
  const primaries = new Set(demands.flatMap(primaryOf));
  return {
    status,
    demands,
    unheardPods,
    endpoints: all.endpoints
      .filter(({ name }) => pods.has(name))
      .sort((one, other) => Number(primaries.has(other.name)) - Number(primaries.has(one.name))),
    silent: all.silent.filter(({ pod }) => pods.has(pod)),
  };
}

function primaryOf({ replication }: SourceDemand): string[] {
  return replication?.primary === undefined ? [] : [replication.primary];
}

/** @throws {InspectError} `NOTHING_ANSWERS`, if all pods are known to be silent. */
export function requireEndpoints(queues: Queues): Queues {
  const [silent] = queues.silent;
  if (queues.endpoints.length > 0 || silent === undefined) return queues;
  const text = `the queue cannot be asked; ${silent.pod}: ${silent.reason}`;
  throw new InspectError("NOTHING_ANSWERS", text, "Try again later.");
}

export function unknownDemand(name: string): InspectError {
  const remedy = "spillway status lists the existing ones.";
  return new InspectError("UNKNOWN_DEMAND", `there is no Demand "${name}"`, remedy);
}

export interface PrimaryResponses<T> extends Coverage {
  /** No response covers one of the Demands. One without pods has no `silent` pod to say so. */
  readonly isPartial: boolean;
  readonly responses: readonly (T & { readonly endpoint: SidecarEndpoint })[];
}

/**
 * Sends a call to the primary of each Demand. A pod that is the primary of several gets it once.
 * The reports that name a primary may be some seconds old, or may not have come yet. So if no
 * response covers a Demand, its other pods are asked too. If that does not help either, `silent`
 * says why.
 *
 * It rejects only if the error applies to all pods, such as a missing right.
 * @param coveredBy Names the Demands of which the responding pod is the primary.
 */
export async function askPrimaries<T>(
  queues: Omit<Queues, "status">,
  call: (endpoint: SidecarEndpoint) => Promise<Fetched<T>>,
  coveredBy: (response: T) => readonly string[],
): Promise<PrimaryResponses<T>> {
  const readAtMs = Date.now();
  const responses: PrimaryResponses<T>["responses"][number][] = [];
  const silent = [...queues.silent];
  const unasked = new Map(queues.endpoints.map((it) => [it.name, it]));
  let missing = queues.demands;
  const ask = async (pod: string): Promise<void> => {
    const endpoint = unasked.get(pod);
    if (endpoint === undefined) return;
    unasked.delete(pod);
    const result = await call(endpoint);
    if (!result.ok) return void silent.push({ pod, reason: result.reason });
    responses.push({ ...result.value, endpoint });
    const covered = new Set(coveredBy(result.value));
    missing = missing.filter(({ name }) => !covered.has(name));
  };
  await Promise.all([...missing.flatMap(primaryOf), ...queues.unheardPods].map(ask));
  await Promise.all(missing.flatMap(({ pods }) => pods).map(ask));
  const unheard = silent.filter(({ pod }) => queues.unheardPods.includes(pod));
  const causes = missing.flatMap((demand) => whyMissing(demand, silent));
  const elsewhere = queues.demands.flatMap(({ name, otherQueues = [] }) => {
    const reason = `it has its own queue of the Demand ${name}, which is shown only there`;
    return otherQueues.map((pod) => ({ pod, reason }));
  });
  const all = uniqueByPod([...causes, ...unheard, ...elsewhere]);
  const isPartial = all.length > 0 || missing.some(({ isRemoved }) => !isRemoved);
  return { readAtMs, responses, silent: all, isPartial };
}

function whyMissing(demand: SourceDemand, silent: Coverage["silent"]): Coverage["silent"] {
  const own = silent.filter(({ pod }) => demand.pods.includes(pod));
  const [pod] = [...primaryOf(demand), ...demand.pods];
  // A Demand that has no pods, or was removed, needs no primary.
  if (own.length > 0 || pod === undefined || demand.isRemoved) return own;
  const reason = demand.pods.includes(pod)
    ? `the Demand ${demand.name} has no primary that knows its jobs`
    : `it is the primary of the Demand ${demand.name}, but cannot be asked from here`;
  return [{ pod, reason }];
}

export function uniqueByPod(silent: Coverage["silent"]): Coverage["silent"] {
  return [...new Map(silent.map((it) => [it.pod, it])).values()];
}
