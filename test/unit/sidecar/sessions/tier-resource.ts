/** Builds the session tier resources of a node. */
import { sessionTierSettings } from "../../../../resources/settings/index.ts";
import type { TierResource } from "../../../../sidecar/sessions/service/tier-resource.ts";
import { settingsOf } from "../../../support/engine-options.ts";

/** The settings of a tier that a test can choose. */
export interface TierSpec {
  readonly name?: string;
  /** @default 100 */
  readonly entryCount?: number;
  /** @default 256 */
  readonly entrySizeBytes?: number;
  readonly hashSeed?: string;
  /** Seconds. */
  readonly idle?: number;
  /** Seconds. */
  readonly absolute?: number;
  /**
   * Whether the tier is shared. The node `lone` is then its front and relief node.
   * @default false
   */
  readonly isShared?: boolean;
}

/** A tier, `web` unless it is named. */
export function tierResource(spec: TierSpec = {}): TierResource {
  const { name = "web", entryCount = 100, entrySizeBytes = 256, hashSeed, idle, absolute } = spec;
  const msOf = (seconds: number | undefined) =>
    seconds === undefined ? undefined : seconds * 1_000;
  const settings = settingsOf(sessionTierSettings, {
    table: { entryCount, entrySizeBytes, hashSeed },
    ttl: { idleMs: msOf(idle), absoluteMs: msOf(absolute) },
  });
  if (spec.isShared !== true) return { name, settings };
  const epoch = { number: 1, members: [{ nodeId: "lone" }] };
  const nodes = new Map([["lone", "lone"]]);
  const participants = {
    fronts: new Set(["lone"]),
    relays: [],
    epoch,
    nodes,
    hashSeed: hashSeed ?? "0123456789abcdef",
  };
  return { name, settings, participants };
}
