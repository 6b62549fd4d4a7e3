/** Builds the summaries of Demands that a node announces, and finds queues in those of others. */
import { create } from "@bufbuild/protobuf";
import {
  type DemandSummary,
  DemandSummarySchema,
} from "../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import type { NodeId } from "../../runtime/pure/ports.ts";
import type { WorkContract } from "../contract/work-contract.ts";
import { isOnlyAnnounced } from "../peers/discovery/index.ts";
import type { NamedPeer, Neighbourhood } from "../peers/neighbourhood.ts";
import type { AnnouncingNode } from "../peers/peer-announcement.ts";
import { routeHash } from "../peers/signed-announcement.ts";
import type { DemandHost } from "./host/demand-host.ts";
import type { OtherPod } from "./pods/queue-peers.ts";
import { isExclusive } from "./replication/index.ts";
import type { Candidate } from "./worker/capability-events.ts";

/** This node and its Demands. */
export interface OwnDemands {
  readonly self: AnnouncingNode;
  readonly demands: readonly DemandSummary[];
}

export function summaryOf(host: DemandHost, namespace: string): DemandSummary {
  const { desired, max, connected } = host.queue.workers();
  const term = host.isPrimary && host.term;
  return create(DemandSummarySchema, {
    isReplicated: host.store.isShared,
    isExclusive: !host.store.isShared && isExclusive(host.options),
    isLasting: host.ownStore?.isLasting,
    queueId: host.ownStore?.sinceEpochMs,
    ...(term && { queueId: term.queueId, primarySince: term.primarySince }),
    routeHash: routeHash(namespace, host.contract.work.request, host.contract.work.response),
    name: host.name,
    desiredProviders: desired,
    maxProviders: max,
    connectedWorkers: connected,
  });
}

/** The queues that a Capability with this contract may join. */
export function candidatesFor(
  contract: WorkContract,
  { self, demands }: OwnDemands,
  neighbours: ReturnType<Neighbourhood["neighbours"]>,
): Candidate[] {
  const route = routeHash(self.namespace, contract.request, contract.response);
  const found = demands.filter((it) => isOffered(it, route)).map((it) => candidateOf(self, it));
  for (const neighbour of neighbours) {
    const { nodeId, incarnation } = neighbour;
    if (incarnation === undefined) continue;
    const isUnverified = isOnlyAnnounced(neighbour);
    for (const demand of neighbour.demands ?? []) {
      if (!isOffered(demand, route)) continue;
      found.push({ ...candidateOf({ nodeId, incarnation }, demand), isUnverified });
    }
  }
  return found;
}

/** The other pods that have a queue of each Demand, by its name. */
export function otherQueues(
  own: OwnDemands,
  peers: readonly Omit<NamedPeer, "endpoints">[],
): ReadonlyMap<string, readonly OtherPod[]> {
  const queues = own.demands.map(({ name, routeHash: route }) => {
    // The operator lists all pods of the Demand, including this one.
    const pods = peers.flatMap(({ nodeId, incarnation, demands = [] }) => {
      const same = demands.find((it) => it.name === name && it.routeHash === route);
      if (same === undefined || nodeId === own.self.nodeId) return [];
      const sinceEpochMs = same.queueId || (incarnation ?? 0);
      const passesState = Boolean(same.queueId) && !same.isReplicated;
      const kind = { isExclusive: same.isExclusive, isLasting: same.isLasting, passesState };
      return { nodeId, incarnation, sinceEpochMs, ...kind };
    });
    return [name, pods] as const;
  });
  return new Map(queues);
}

/** Only the primary of a replicated queue takes workers. */
function isOffered(demand: DemandSummary, route: bigint): boolean {
  return demand.routeHash === route && (!demand.isReplicated || demand.primarySince > 0);
}

function candidateOf(
  { nodeId, incarnation }: { readonly nodeId: NodeId; readonly incarnation: number },
  demand: DemandSummary,
): Candidate {
  return {
    nodeId,
    incarnation,
    demand: demand.name,
    desired: demand.desiredProviders,
    max: demand.maxProviders,
    connected: demand.connectedWorkers,
    ...(demand.isReplicated && { term: { queueId: demand.queueId, number: demand.primarySince } }),
  };
}
