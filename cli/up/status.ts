/** Finds the run of a folder and queries its sidecars. */
import { dirname } from "node:path";
import { isLossShown } from "../../resources/index.ts";
import {
  fetchReliefProblems,
  fetchReportWithTenants,
  type SidecarEndpoint,
  type SidecarReport,
} from "../inspect/index.ts";
import { type FolderStatus, folderStatus } from "./folder-status.ts";
import { nameFolder } from "./folder-name.ts";
import { bootId, isAlive } from "./state/leftovers.ts";
import { isCrashLooping } from "./supervise/restart-policy.ts";
import { reportedLosses } from "./state/lost-jobs.ts";
import { readRunRecord, type RecordedProgram, type RunRecord } from "./state/run-record.ts";
import { LocalError } from "./local-error.ts";
import { localEndpoint, tiersWithLoss, unreadyReasons } from "./supervise/sidecar-client.ts";
import { stateFolderCandidates, stateFoldersIn, type StateRoots } from "./state/state-folder.ts";
import { shellWord } from "../printable.ts";

/**
 * The record of the `up` that runs a folder, or undefined if none does.
 * @throws {LocalError} `FOLDER_UNREADABLE`.
 */
export function findRun(shownFolder: string, roots: StateRoots): RunRecord | undefined {
  const folder = nameFolder(shownFolder);
  const candidates = stateFolderCandidates(folder, roots);
  const isOfFolder = (record: RunRecord): boolean => record.folder === folder.path;
  const isOfProject = (record: RunRecord): boolean =>
    folder.name === undefined ? isOfFolder(record) : record.name === folder.name;
  return (
    liveRunsIn(candidates).find(isOfProject) ??
    // The name in apps.yaml may have been edited since the start.
    liveRunsIn(candidates.map(dirname).flatMap(stateFoldersIn)).find(isOfFolder)
  );
}

function liveRunsIn(stateFolders: readonly string[]): RunRecord[] {
  return stateFolders
    .flatMap((path) => readRunRecord(path) ?? [])
    .filter((record) => record.bootId === bootId() && isAlive(record.up));
}

/**
 * Returns undefined if the folder is not running.
 * @throws {LocalError} `FOLDER_UNREADABLE`.
 */
export async function statusOf(
  shownFolder: string,
  roots: StateRoots,
): Promise<FolderStatus | undefined> {
  const record = findRun(shownFolder, roots);
  if (record === undefined) return undefined;
  return runStatus({ ...record, folder: shownFolder }, (program) =>
    fetchReportWithTenants(localEndpoint(program)),
  );
}

/** @param record Its `folder` is the path as the user gave it. */
export async function runStatus(
  record: RunRecord,
  reportOf: (program: RecordedProgram) => SidecarReport | Promise<SidecarReport>,
): Promise<FolderStatus> {
  const observed = await Promise.all(
    record.programs.map(async (recorded) => {
      const report = await reportOf(recorded);
      const isRelief = report.ok && recorded.role === "relief";
      // For other sidecars, the problems of their tiers and capabilities give the other reasons.
      const reasons = report.ok ? await unreadyReasons(recorded) : [];
      const unready = reasons.filter((it) => isRelief || it.startsWith("not used: "));
      const losses = [
        ...(recorded.losses ?? []),
        ...(report.ok ? reportedLosses(report.demands) : []),
      ];
      return {
        recorded,
        programAlive: recorded.process !== undefined && isAlive(recorded.process),
        sidecarAlive: recorded.sidecar.process !== undefined && isAlive(recorded.sidecar.process),
        isCrashLooping: isCrashLooping(recorded.lastEndsMs, Date.now()),
        losses: losses.filter((loss) => isLossShown(loss, Date.now())),
        report,
        unready,
        tiersWithLoss: isRelief ? await tiersWithLoss(recorded) : [],
        reliefProblems: isRelief ? await fetchReliefProblems(localEndpoint(recorded)) : [],
      };
    }),
  );
  return folderStatus(record, observed);
}

interface Host {
  readonly stateRoots: StateRoots;
  /** How the user invokes this command. */
  readonly ownCommand: string;
}

/** The sidecars of a running folder. @throws like `requireRun`. */
export function folderEndpoints(shownFolder: string, host: Host): SidecarEndpoint[] {
  return requireRun(shownFolder, host).programs.map(localEndpoint);
}

/** @throws {LocalError} `NOT_RUNNING`, `FOLDER_UNREADABLE`. */
export function requireRun(shownFolder: string, { stateRoots, ownCommand }: Host): RunRecord {
  const record = findRun(shownFolder, stateRoots);
  if (record !== undefined) return record;
  throw new LocalError("NOT_RUNNING", [notRunning(shownFolder, ownCommand)]);
}

/** The folder is quoted, because a full stop after it would look like part of the path. */
export function notRunning(folder: string, ownCommand: string) {
  return {
    text: `nothing runs in "${folder}"`,
    remedy: `Start it: ${ownCommand} up ${shellWord(folder)}`,
  };
}
