/**
 * `spillway up`: one machine instead of a cluster. The head of `start-folder.ts` explains a run.
 *
 * Invariant: this module knows a sidecar only through its configuration file, its pipe, its ready
 * file, its saved queues and its HTTP API. Imported only by `cli`.
 */
export { configMapYaml } from "./load/config-map.ts";
export { folderSections } from "./folder-status.ts";
export type { FolderStatus } from "./folder-status.ts";
export { loadManifests } from "./load/load-folder.ts";
export { redisProblems } from "./load/redis-tiers.ts";
export { sqsProblems } from "./load/sqs-queues.ts";
export { LocalError, formatProblem } from "./local-error.ts";
export type { LocalErrorCode, Problem } from "./local-error.ts";
export { fieldProblem, parseLocatedDocuments, problemOf } from "./load/located-document.ts";
export type { LocatedDocument } from "./load/located-document.ts";
export { drainGraceMs, selectedWork } from "./supervise/node-config.ts";
export { localEndpoint, socketEndpoint } from "./supervise/sidecar-client.ts";
export { createOutput } from "./output.ts";
export type { Output, OutputOptions } from "./output.ts";
export type { RunningFolder } from "./running-folder.ts";
export { startFolder } from "./start-folder.ts";
export type { UpOptions } from "./start-folder.ts";
export { formatQueues, SavedQueues } from "./state/saved-queues.ts";
export type { QueueHeaders } from "./state/saved-queues.ts";
export type { StateRoots } from "./state/state-folder.ts";
export { notRunning, folderEndpoints, requireRun, runStatus, statusOf } from "./status.ts";
export { databaseProblems, postgresFilesAt } from "./load/postgres-files.ts";
