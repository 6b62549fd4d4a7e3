/** What the resources of a folder need beside its programs and their sidecars. */
import type { SessionTier } from "../../../resources/index.ts";
import type { LoadedManifests } from "./load-folder.ts";

/** Whether the sessions of a tier are shared. */
export function hasRelief({ spec }: SessionTier): boolean {
  return spec.relief !== undefined;
}

/** Whether any tier has shared sessions, so that relief nodes must run. */
export function needsRelief({ tiers }: Pick<LoadedManifests, "tiers">): boolean {
  return tiers.some(({ resource }) => hasRelief(resource));
}

/** Whether the relief nodes store any sessions themselves, and not in Valkey. */
export function needsRing({ tiers }: Pick<LoadedManifests, "tiers">): boolean {
  return tiers.some(({ resource }) => hasRelief(resource) && !resource.spec.relief?.valkey);
}

/** Whether any Demand has its queue in PostgreSQL. */
export function needsDatabase({ demands }: Pick<LoadedManifests, "demands">): boolean {
  return demands.some(({ resource }) => resource.spec.store === "Postgres");
}
