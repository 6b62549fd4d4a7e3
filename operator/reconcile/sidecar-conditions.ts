/** Turns the state of the selected sidecars (survey.ts) into conditions and their messages. */
import { type Condition, formatSelector, type Selector } from "../../resources/index.ts";
import type { ConditionValue } from "./conditions.ts";
import type { Acknowledged, SelectedPod } from "./observed.ts";
import type { Survey } from "./survey.ts";

/** `Degraded: False`. */
export const asExpected: ConditionValue = {
  status: "False",
  reason: "AsExpected",
  message: "Nothing is missing.",
};

/** Why no selected sidecar has applied this generation. Undefined if one has. */
export function notApplied(it: Survey<unknown>, selector: Selector): ConditionValue | undefined {
  if (it.applied.length > 0) return undefined;
  const no = (reason: ConditionValue["reason"], message: string): ConditionValue => ({
    status: "False",
    reason,
    message,
  });
  if (it.active.length === 0) {
    const text = formatSelector(selector);
    const shown = text.length > 200 ? `${text.slice(0, 200)}…` : text;
    const message =
      `No pod that has a sidecar matches the selector ${shown}. Compare it with ` +
      "the labels of the pods (kubectl get pods --show-labels). If the pods have no sidecar, label " +
      'them or their namespace spillway.dev/inject: "true", and create them again.';
    return no("NoPods", message);
  }
  if (it.behind.length > 0 || it.lost.length === 0) {
    const blocker = blockerOf(it);
    if (blocker !== undefined) return no(blocker.reason, blocker.message);
    const message = refusalOf(it) ?? "No selected sidecar uses this generation of the spec yet.";
    return no("ConfigNotApplied", message);
  }
  return { status: "False", ...lossOf(it) };
}

/** The maximum number of commands in one message. */
const maxCommands = 3;

/** Why sidecars are lost. Those that can never reconnect by themselves take precedence. */
function lossOf(it: Survey<unknown>): Pick<ConditionValue, "reason" | "message"> {
  const message = `Stopped reporting: ${formatPodNames(it.lost)}. Look at the pods, and whether they can reach the operator.`;
  return authorityReplaced(it.lost) ?? { reason: "ReportsStale", message };
}

/** A pod, as far as a message names it. */
interface NamedPod extends Pick<SelectedPod<unknown>, "restart"> {
  readonly pod: { readonly name: string };
}

/**
 * Names the pods that trust only a replaced CA, if there are any.
 * @param atStake sentences about what their replacement loses.
 */
export function authorityReplaced(
  pods: readonly NamedPod[],
  atStake?: string,
): Pick<ConditionValue, "reason" | "message"> | undefined {
  const withOldCa = pods.filter(({ restart }) => restart !== undefined);
  if (withOldCa.length === 0) return undefined;
  const commands = [...new Set(withOldCa.map(({ restart = "" }) => restart))].sort();
  const more = commands.length > maxCommands ? "; and more" : "";
  const message =
    "The certificate authority was replaced, but these sidecars still trust the old one: " +
    `${formatPodNames(withOldCa)}. ${atStake === undefined ? "" : `${atStake} `}` +
    `Replace the pods: ${commands.slice(0, maxCommands).join("; ")}${more} (docs/operations/upgrade.md).`;
  return { reason: "AuthorityReplaced", message };
}

/** How long sidecars have to acknowledge a new generation before the object is not ready. */
export const rolloutGraceMs = 5_000;

/**
 * How much longer `Ready: True` is retained while a new generation rolls out, or 0. An edit is not
 * an outage, because the sidecars continue with the previous generation.
 */
export function readyGraceMs(
  it: Survey<unknown>,
  previous: readonly Condition[],
  nowMs: number,
): number {
  const ready = previous.find(({ type }) => type === "Ready");
  const isRollingOut =
    it.applied.length === 0 && it.behind.length > 0 && refusalOf(it) === undefined;
  if (ready?.status !== "True" || !isRollingOut) return 0;
  const progressing = previous.find(({ type }) => type === "Progressing");
  const begun = progressing?.status === "True" && progressing.reason === "ConfigNotApplied";
  const sinceMs = begun ? Date.parse(progressing.lastTransitionTime) : nowMs;
  // After a change of leader, sidecars must reconnect before they can receive the generation. The
  // time since `Progressing` became true then includes time in which they could not.
  return Math.max(it.settlesAfterMs, Math.min(rolloutGraceMs, sinceMs + rolloutGraceMs - nowMs));
}

/** The condition `Progressing`: whether selected sidecars still use an older generation. */
export function rollingOut(it: Survey<unknown>): ConditionValue {
  if (it.behind.length === 0) {
    return { status: "False", reason: "Settled", message: "No change is under way." };
  }
  const message =
    refusalOf(it) ?? `This generation of the spec is not used yet by ${formatPodNames(it.behind)}.`;
  return { status: "True", reason: "ConfigNotApplied", message };
}

/** The refusal of the first sidecar, by pod name, that could not apply its configuration. */
function refusalOf({ behind }: Survey<unknown>): string | undefined {
  const refused = behind.filter(({ report }) => report?.acknowledged?.refusal !== undefined);
  const first = refused.toSorted(byName)[0];
  const sentence = first?.report?.acknowledged?.refusal;
  return first === undefined ? undefined : `Pod ${first.pod.name}: ${sentence}`;
}

function byName(left: SelectedPod<unknown>, right: SelectedPod<unknown>): number {
  return left.pod.name < right.pod.name ? -1 : 1;
}

/** Problems that keep a sidecar from applying a generation until a user acts. */
const blockers: readonly {
  readonly reason: NonNullable<Acknowledged["blocker"]>;
  readonly problem: string;
  readonly remedy: string;
}[] = [
  {
    reason: "VolumeTooSmall",
    problem: "There is no room for the table in",
    remedy: "Raise the annotation spillway.dev/shm-size, and create the pods again.",
  },
  {
    reason: "RestartNeeded",
    problem: "The old table is still used in",
    remedy: "Create the pods again.",
  },
];

/** The condition for the first of these problems that a sidecar reports, if any. */
function blockerOf(it: Survey<unknown>): ConditionValue | undefined {
  for (const { reason, problem, remedy } of blockers) {
    const pods = it.behind.filter(({ report }) => report?.acknowledged?.blocker === reason);
    const refusal = pods.toSorted(byName)[0]?.report?.acknowledged?.refusal;
    if (refusal === undefined) continue;
    const message = `${problem} ${formatPodNames(pods)}: ${refusal}. ${remedy}`;
    return { status: "True", reason, message };
  }
  return undefined;
}

/** `Degraded: True` if selected sidecars are blocked or lost, otherwise undefined. */
export function sidecarsMissing(it: Survey<unknown>): ConditionValue | undefined {
  const blocker = blockerOf(it);
  if (blocker !== undefined) return blocker;
  return it.lost.length === 0 ? undefined : { status: "True", ...lossOf(it) };
}

/** The maximum number of pods that one message names. */
const maxNamedPods = 3;

/** `pod a`, `pods a, b` or `pods a, b, c and more`. A count would change too often. */
export function formatPodNames(pods: readonly NamedPod[]): string {
  const names = pods.map(({ pod }) => pod.name).sort();
  const shown = names.slice(0, maxNamedPods).join(", ");
  const rest = names.length > maxNamedPods ? " and more" : "";
  return `${names.length === 1 ? "pod" : "pods"} ${shown}${rest}`;
}
