/**
 * Whether a SessionTier shares its sessions. It does, unless its spec has `perPod`.
 *
 * A cluster may have stored tiers whose pods each keep their own sessions, although their spec has
 * neither `perPod` nor `relief`. They keep that meaning. A default in the CRD would change it,
 * because the API server also applies defaults to what it has stored. So the status tells the two
 * apart: such a tier is shared if it has no status yet, or if its status says so. The operator then
 * adds `relief: {}` to its spec, by which an operator of the release before knows it too.
 */
import { z } from "zod";
import { propertyOf } from "../../runtime/pure/unknown-value.ts";
import { celRule } from "../schema/rule.ts";

export const perPodField = z.boolean().meta({
  description:
    "Gives each pod its own sessions, and starts no extra pods. A sign-in or a revocation then " +
    "counts in one pod only, and a full table evicts. It cannot be changed later.",
});

/** The part of a spec that the rules read. */
export type PerPodSpec = { readonly perPod?: boolean | undefined } & {
  readonly [Field in "relief" | "relay" | "redis"]?: unknown;
};

const isPerPod = (spec: string): string => `(has(${spec}.perPod) && ${spec}.perPod)`;

/** The fields that need relief pods. */
const sharedFields = ["relief", "relay", "redis"] as const;

export const perPodRules = sharedFields.map((field) => ({
  holds: (spec: PerPodSpec) => spec.perPod !== true || spec[field] === undefined,
  cel: `!${isPerPod("self")} || !has(self.${field})`,
  problem: `has both perPod and ${field}, but ${field} is for sessions that pods share`,
  remedy: "Write only one of them.",
}));

/** Whether a stored tier has neither `perPod` nor `relief`, and if so, what it means. */
export function impliedSharing(tier: {
  readonly spec?: unknown;
  readonly status?: unknown;
}): "shared" | "perPod" | undefined {
  const { spec, status } = tier;
  const isStated = propertyOf(spec, "perPod") === true || propertyOf(spec, "relief") !== undefined;
  if (isStated) return undefined;
  const needsRelief = sharedFields.some((field) => propertyOf(spec, field) !== undefined);
  const isShared = needsRelief || status === undefined || propertyOf(status, "shared") === true;
  return isShared ? "shared" : "perPod";
}

const isMarked = "(has(oldSelf.status) && has(oldSelf.status.shared) && oldSelf.status.shared)";
const hadNone = sharedFields.map((field) => `!has(oldSelf.spec.${field})`).join(" && ");
const wasPerPod = `(${isPerPod("oldSelf.spec")} || (${hadNone} && has(oldSelf.status) && !${isMarked}))`;
const remedy = "Delete the SessionTier and create it again, which signs everybody out.";

/** The rules of the whole resource by which no update changes whether it is shared. */
export const sharingRules = [
  celRule(
    `!${wasPerPod} || (!has(self.spec.relief) && !has(self.spec.relay) && (${isPerPod("self.spec")} || !${isPerPod("oldSelf.spec")}))`,
    { problem: "gives each pod its own sessions, and cannot be made shared", remedy },
    "spec",
  ),
  celRule(
    `${wasPerPod} || (!${isPerPod("self.spec")} && (has(self.spec.relief) || !has(oldSelf.spec.relief) || ${isMarked}))`,
    { problem: "shares its sessions, and cannot give each pod its own", remedy },
    "spec",
  ),
];
