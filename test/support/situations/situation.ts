/** A way in which work or sessions can stand still, and what the places that people watch say. */
import type { ProblemCode } from "../../../cli/inspect/index.ts";
import type { Condition, ConditionReason, ConditionType } from "../../../resources/index.ts";

/** `Ready=False NoPods`. */
export type ConditionText = `${ConditionType}=${Condition["status"]} ${ConditionReason}`;

/** What is said. A place that is left out says that all is well, rightly, or cannot know. */
export interface Said {
  /** A condition of the resource: `kubectl get` shows Ready, `kubectl describe` all of them. */
  readonly condition?: ConditionText;
  /** Words of another answer of kubectl: a refusal, or an event. */
  readonly kubectl?: string;
  /** Code of a problem of `spillway status`, and words of its sentence. */
  readonly status?: readonly [code: ProblemCode, words: string];
  /** Words of a line of `spillway check` that is not `ok`. */
  readonly check?: string;
  /** Words of `/readyz`, of a sidecar or an operator. */
  readonly readyz?: string;
  /** Name of an alert. */
  readonly alert?: string;
}

/**
 * Who makes it and reads the places:
 *
 * - `pods`, `many resources`, `without role`, `without operator`, `another authority`:
 *   test/pods/what-can-break.test.ts, one after the other;
 * - `folder`: test/integration/up/what-can-break.test.ts;
 * - `three nodes`: test/cluster/placement.test.ts;
 * - `promtool`: the alert alone tells it, and has its cases in test/chart/alerts;
 * - a test whose whole job it is. Its file has the words that are claimed here.
 */
export type Maker =
  | "pods"
  | "many resources"
  | "without operator"
  | "without role"
  | "another authority"
  | "folder"
  | "three nodes"
  | "promtool"
  | { readonly file: string; readonly test: string };

/** A row of docs/what-can-break.md. */
export interface Situation {
  /** Of no other row. What is made for it has this name, so that each place can tell it apart. */
  readonly name: string;
  /** What has happened. */
  readonly what: string;
  readonly says: Said;
  /** What to do. */
  readonly next: string;
  readonly made: Maker;
}

/** Rows that belong together. */
export interface SituationGroup {
  readonly title: string;
  readonly situations: readonly Situation[];
}
