/**
 * The locations of a ring's members, and their effect on replica placement.
 *
 * The relief pods choose the three owners of a partition from different zones as far as there are
 * enough, and then from different Kubernetes nodes (`sidecar/sessions/ring/owners.ts`). Zones and
 * nodes are the *failure domains*. A node without a zone is a zone of its own, and a member whose
 * location is unknown is a node of its own.
 */

/** The number of replicas of each session. */
export const replicationFactor = 3;

/** For each member by ordinal: `ZONE/NODE`, `/NODE` without a zone, or empty if it is unknown. */
export type Places = readonly string[];

interface ScheduledPod {
  readonly nodeName?: string | undefined;
  readonly zone?: string | undefined;
}

/** A pod has no zone if it is older than its node's label, so all pods of a node share one. */
export function placesOf(pods: readonly ScheduledPod[]): Places {
  return pods.map(({ nodeName }) => {
    if (nodeName === undefined) return "";
    const labelled = pods.find((it) => it.nodeName === nodeName && (it.zone ?? "") !== "");
    return `${labelled?.zone ?? ""}/${nodeName}`;
  });
}

/**
 * The failure domains of each member, as the relief pods get them. The messages between these carry
 * the whole epoch, so a node is a number: 1 plus the first ordinal on it, or 0 if it is unknown.
 */
export function domainsOf(places: Places): { readonly zone: string; readonly host: number }[] {
  return places.map((place) => ({
    zone: place.split("/", 1).join(),
    host: place === "" ? 0 : places.indexOf(place) + 1,
  }));
}

/** The members' zones, and their nodes. A domain is named by the first ordinal in it. */
function levelsOf(places: Places): readonly [zones: number[], nodes: number[]] {
  const domains = domainsOf(places);
  const nodes = domains.map(({ host }, at) => (host === 0 ? at : host - 1));
  const zones = domains.map(({ zone }, at) =>
    zone === "" ? (nodes[at] ?? at) : domains.findIndex((it) => it.zone === zone),
  );
  return [zones, nodes];
}

/** Whether the same members share a zone or a node in both, so that all owners are the same. */
export function isSameLayout(one: Places, other: Places): boolean {
  return levelsOf(one).join() === levelsOf(other).join();
}

/** Whether no partition has two of these members as its owners. Other ordinals are ignored. */
export function shareNoPartition(places: Places, ordinals: readonly number[]): boolean {
  const members = ordinals.filter((at) => at < places.length);
  const isOneOfEnough = (domains: readonly number[]): boolean =>
    new Set(domains).size >= replicationFactor &&
    new Set(members.map((at) => domains[at])).size === 1;
  return members.length <= 1 || levelsOf(places).some(isOneOfEnough);
}

/**
 * The number of evenly filled pods that hold as many sessions as these members. The pods of the
 * smallest domain fill first: with three domains, each has a replica of every session.
 */
export function effectiveMembers(places: Places): number {
  const [zones, nodes] = levelsOf(places);
  const levels = new Set(zones).size >= replicationFactor ? [zones] : [zones, nodes];
  return Math.min(places.length, ...levels.map(limitOfSmallest));
}

/** With more than three domains this is a lower bound: the largest are taken to be chosen first. */
function limitOfSmallest(domains: readonly number[]): number {
  const sizes = [...Map.groupBy(domains, (it) => it).values()].map(({ length }) => length);
  const smallest = Math.min(...sizes);
  let candidates = domains.length;
  let shareWithout = 1;
  for (const size of sizes.sort((left, right) => right - left).slice(0, replicationFactor)) {
    shareWithout *= 1 - smallest / candidates;
    candidates -= size;
  }
  // Rounded, so that even domains give exactly the number of members.
  return Math.round((100 * replicationFactor * smallest) / (1 - shareWithout)) / 100;
}
