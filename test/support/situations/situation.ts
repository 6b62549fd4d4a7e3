/** Describes a failure that can stop work or sessions, and how each tool reports it. */
import type { ProblemCode } from "../../../cli/inspect/index.ts";
import type { Condition, ConditionReason, ConditionType } from "../../../resources/index.ts";

/** `Ready=False NoPods`. */
export type ConditionText = `${ConditionType}=${Condition["status"]} ${ConditionReason}`;

/**
 * What each tool reports. An omitted tool correctly shows no problem, or cannot detect this one.
 */
export interface Said {
  /** A condition of the resource: `kubectl get` shows Ready, `kubectl describe` all of them. */
  readonly condition?: ConditionText;
  /** Part of another output of kubectl: a refusal or an event. */
  readonly kubectl?: string;
  /** Code of a problem of `spillway status`, and words of its sentence. */
  readonly status?: readonly [code: ProblemCode, words: string];
  /** Words of a line of `spillway check` that is not `ok`. */
  readonly check?: string;
  /** Words of `/readyz`, of a sidecar or an operator. */
  readonly readyz?: string;
  /** Name of an alert, or of several that differ in severity. */
  readonly alert?: string | readonly string[];
}

/**
 * The test that reproduces the failure and checks the reports:
 *
 * - `pods`, `many resources`, `without role`, `without operator`, `another authority`:
 *   test/pods/operator/what-can-break.test.ts, one after the other;
 * - `folder`: test/nightly/pages/what-can-break.test.ts;
 * - `three nodes`: test/cluster/placement.test.ts;
 * - `promtool`: only an alert reports it, and its cases are in test/chart/alerts;
 * - a dedicated test, whose file must contain the messages that are listed here.
 */
export type Reproducer =
  | "pods"
  | "many resources"
  | "without operator"
  | "without role"
  | "another authority"
  | "folder"
  | "three nodes"
  | "promtool"
  | { readonly file: string; readonly test: string };

/** A row of docs/operations/what-can-break.md. */
export interface Situation {
  /** A unique name. Test objects get the same name, so that their reports can be told apart. */
  readonly name: string;
  /** What has happened. */
  readonly what: string;
  readonly says: Said;
  /** What to do. */
  readonly next: string;
  readonly reproducedBy: Reproducer;
}

/** Rows that belong together. */
export interface SituationGroup {
  readonly title: string;
  readonly situations: readonly Situation[];
}
