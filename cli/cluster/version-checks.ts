/** Compares the versions of the command, the operator and the sidecars. No I/O. */
import type { SidecarVersion } from "../inspect/index.ts";
import { restartCommand } from "../../operator/manifests/index.ts";
import { bad, type CheckLine, good } from "./check-line.ts";
import type { ClusterError } from "./cluster-error.ts";
import type { Pod } from "./resources.ts";

/** The maximum number of names, and of commands, in one line. */
const maxNames = 10;

/** @param operator The version that the operator wrote, or undefined if it has not written one. */
export function checkCommandVersion(command: string, operator: string | undefined): CheckLine {
  const subject = "command";
  if (operator === undefined) {
    const why =
      "the version of the operator is not known: it is older, was never the leader, or is in another namespace";
    const remedy = "Read its log, or set its namespace with --operator-namespace";
    return bad(subject, `${command}. But ${why}. ${remedy}.`);
  }
  if (operator === command) return good(subject, `${command}, the same as the operator`);
  const what = "this command can check only its own version";
  const remedy = `Use spillway ${operator}, or upgrade the operator`;
  return bad(subject, `${command}, the operator is ${operator}: ${what}. ${remedy}.`);
}

export interface SidecarVersions {
  /** The operator's version, if it is known. */
  readonly operator: string | undefined;
  /** The version of this command. */
  readonly command: string;
  /** The running pods with a sidecar. Those that were not queried are not in `results`. */
  readonly pods: readonly Pod[];
  readonly answers: ReadonlyMap<Pod, SidecarVersion>;
  /** The error that stopped the queries because it applies to all pods. */
  readonly notAsked: ClusterError | undefined;
}

interface Told {
  readonly pod: Pod;
  readonly version: string | undefined;
}

/** Compares the sidecars with the operator, or with this command if that version is unknown. */
export function checkSidecarVersions(seen: SidecarVersions): CheckLine {
  const subject = "sidecar versions";
  const { answers, command, notAsked, operator, pods } = seen;
  if (pods.length === 0) return good(subject, "no sidecar runs");
  const told: Told[] = [];
  let silence = notAsked?.text ?? "none was asked";
  for (const [pod, answer] of answers) {
    if (answer.ok) told.push({ pod, version: answer.version });
    else silence = answer.reason;
  }
  if (told.length === 0) {
    return {
      verdict: "skipped",
      subject,
      text: `no sidecar answered with its version: ${silence}.`,
    };
  }
  const reference = operator ?? command;
  const whose = operator === undefined ? "this command" : "the operator";
  const parts = [
    ...behind(
      told.filter(({ version }) => compare(version, reference) < 0),
      whose,
      reference,
    ),
    ...ahead(
      told.filter(({ version }) => compare(version, reference) > 0),
      whose,
      reference,
    ),
  ];
  const missing = pods.length - told.length;
  const unknown = missing === 0 ? "" : `; ${missing} of ${pods.length} did not answer`;
  if (parts.length > 0) return bad(subject, `${parts.join(" ")}${unknown}`);
  const all = `${told.length} ${told.length === 1 ? "sidecar is" : "sidecars are"} ${reference}`;
  return good(subject, `${all}, the same as ${whose}${unknown}`);
}

function behind(told: readonly Told[], whose: string, reference: string): string[] {
  if (told.length === 0) return [];
  const commands = [...new Set(told.map(({ pod }) => restartCommand(pod.metadata)))];
  const first = commands.slice(0, maxNames).join("; ");
  const more = commands.length > maxNames ? `; and ${commands.length - maxNames} more` : "";
  const what = `${told.length} older than ${whose} (${reference}): ${namesOf(told)}.`;
  return [`${what} Replace their pods: ${first}${more}.`];
}

function ahead(told: readonly Told[], whose: string, reference: string): string[] {
  if (told.length === 0) return [];
  const remedy = whose === "the operator" ? "Upgrade the operator" : "Use the newer command";
  return [`${told.length} newer than ${whose} (${reference}): ${namesOf(told)}. ${remedy}.`];
}

function namesOf(told: readonly Told[]): string {
  const names = told.slice(0, maxNames).map(({ pod: { metadata }, version }) => {
    return `${metadata.namespace ?? ""}/${metadata.name} ${version ?? "tells none"}`;
  });
  const more = told.length > names.length ? `, and ${told.length - names.length} more` : "";
  return `${names.join(", ")}${more}`;
}

/**
 * Negative if `version` is older. An unknown version is older than all others. One that is not a
 * semantic version is compared as a string. Source: Semantic Versioning 2.0.0, §11.
 */
export function compare(version: string | undefined, reference: string): number {
  if (version === reference) return 0;
  if (version === undefined) return -1;
  const [left, right] = [partsOf(version), partsOf(reference)];
  if (left === undefined || right === undefined) return version < reference ? -1 : 1;
  for (const [index, number] of left.numbers.entries()) {
    const other = right.numbers[index] ?? 0;
    if (number !== other) return number - other;
  }
  if (left.before === right.before) return 0;
  // 1.0.0-rc.1 comes before 1.0.0.
  if (left.before === "" || right.before === "") return left.before === "" ? 1 : -1;
  return left.before.localeCompare(right.before, "en", { numeric: true });
}

function partsOf(version: string) {
  const match = /^(\d+)\.(\d+)\.(\d+)(?:-([0-9A-Za-z.-]+))?(?:\+.*)?$/.exec(version);
  if (match === null) return undefined;
  return { numbers: match.slice(1, 4).map(Number), before: match[4] ?? "" };
}
