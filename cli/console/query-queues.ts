/** Sends one call to all pods with queues, and keeps track of those that do not respond. */
import { type Fetched, InspectError, type SidecarEndpoint } from "../inspect/index.ts";
import type { Coverage } from "./api.ts";
import type { ConsoleSource, SourceEndpoints, SourceStatus } from "./source.ts";

export interface Queues extends SourceEndpoints {
  readonly status: SourceStatus;
}

/**
 * The pods that have a queue. Workers are left out, so that nobody runs a program in their pods for
 * a token.
 * @param demand By default, all.
 * @throws {InspectError} `UNKNOWN_DEMAND`, `NOTHING_ANSWERS`.
 */
export async function findQueues(source: ConsoleSource, demand?: string): Promise<Queues> {
  const [status, all] = await Promise.all([source.status(demand), source.endpoints(demand)]);
  const demands = status.demands.filter(({ name }) => name === (demand ?? name));
  if (demands.length === 0) {
    // The Demands of a folder are known only from its sidecars.
    const [silent] = all.silent;
    if (demand === undefined) return { status, endpoints: [], silent: all.silent };
    if (silent === undefined) throw unknownDemand(demand);
    const text = `the sidecar of ${silent.pod} does not answer: ${silent.reason}`;
    throw new InspectError("NOTHING_ANSWERS", text, `It may have the Demand ${demand}.`);
  }
  const pods = new Set(demands.flatMap((it) => it.pods));
  return {
    status,
    endpoints: all.endpoints.filter(({ name }) => pods.has(name)),
    silent: all.silent.filter(({ pod }) => pods.has(pod)),
  };
}

export function unknownDemand(name: string): InspectError {
  const remedy = "spillway status lists the existing ones.";
  return new InspectError("UNKNOWN_DEMAND", `there is no Demand "${name}"`, remedy);
}

/** Rejects only if the error applies to all pods, such as a missing right. */
export async function queryQueues<T>(
  queues: SourceEndpoints,
  call: (endpoint: SidecarEndpoint) => Promise<Fetched<T>>,
): Promise<Coverage & { readonly responses: readonly (T & { readonly nodeId: string })[] }> {
  const readAtMs = Date.now();
  const results = await Promise.all(
    queues.endpoints.map(async (endpoint) => ({ endpoint, result: await call(endpoint) })),
  );
  const failures = results.flatMap(({ endpoint, result }) =>
    result.ok ? [] : [{ pod: endpoint.name, reason: result.reason }],
  );
  return {
    readAtMs,
    silent: [...queues.silent, ...failures],
    responses: results.flatMap(({ endpoint: { nodeId }, result }) =>
      result.ok ? [{ ...result.value, nodeId }] : [],
    ),
  };
}
