/** A queue whose jobs are rows in PostgreSQL. window.ts explains it. */
export { StatementSize } from "./statement-size.ts";
export { nextMultipleMs, restAfterMs } from "./scans.ts";
export {
  type EndedStatement,
  hasLeftKey,
  type Lane,
  pageLanes,
  type ResultOf,
  type Row,
  type RowChange,
  rowIdOf,
  type RowName,
  rowJobIds,
  type StateChange,
  type Statement,
  type StatementName,
  termMs,
} from "./statements.ts";
export type { Pinned } from "./pins.ts";
export { windowOptions } from "./window.ts";
export {
  maxWatches,
  type WindowPodEffect,
  type WindowPodInput,
  WindowPod,
  type WindowPodComponents,
} from "./window-pod.ts";
export { levelOf, optionsOfLevel } from "./level-numbers.ts";
