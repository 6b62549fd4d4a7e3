/** A queue whose jobs are the rows of a table. window.ts explains it. */
export { StatementSize } from "./statement-size.ts";
export { nextMultipleMs, restAfterMs } from "./scans.ts";
export {
  type EndedStatement,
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
} from "./table.ts";
export type { Pinned } from "./pins.ts";
export { windowOptions } from "./window.ts";
export {
  maxWatches,
  type TableEffect,
  type TableInput,
  WindowPod,
  type WindowPodComponents,
} from "./window-pod.ts";
