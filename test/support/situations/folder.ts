/** Failures on one machine, where `spillway up` runs a folder. */
import type { Situation } from "./situation.ts";

/** The rows. */
export const folderSituations: readonly Situation[] = [
  {
    name: "crashes",
    what: "A program or its sidecar keeps crashing.",
    says: { status: ["STARTS_AGAIN", "spillway up starts it again"] },
    next: "The message has the last line of the error. `spillway up` prints all of it.",
    reproducedBy: "folder",
  },
  {
    name: "once",
    what: "A program failed, and is not started again because of `restart: never`.",
    says: { status: ["PROGRAM_FAILED", "is not running: it ended with"] },
    next: "Correct the program and restart `spillway up`, or write `restart: on-failure`.",
    reproducedBy: "folder",
  },
  {
    name: "leaves",
    what: "A worker ended without an error, and is not started again.",
    says: { status: ["PROGRAM_ENDED", "is not started again"] },
    next: "Write `restart: always` for it in apps.yaml, and restart `spillway up`.",
    reproducedBy: "folder",
  },
  {
    name: "hangs",
    what: "A sidecar runs, but does not answer.",
    says: { status: ["SIDECAR_SILENT", "does not answer"] },
    next: "Restart `spillway up`. If it happens again, the machine may be overloaded.",
    reproducedBy: "folder",
  },
  {
    name: "copying",
    what: "A relief process has restarted, and copies its sessions from the others. It waits while one of them does not run.",
    says: {
      status: ["SIDECAR_NOT_READY", "catching up"],
      readyz: "catching up",
    },
    next: "Wait some seconds after a start. If the problem stays, `spillway status` shows which processes do not run.",
    reproducedBy: {
      file: "test/component/cli/up/status.test.ts",
      test: "a relief process that is still catching up is reported as not ready",
    },
  },
  {
    name: "selectless",
    what: "The selector of a resource matches no program.",
    says: { status: ["SELECTS_NO_PROGRAM", "matches no program of apps.yaml"] },
    next: "Compare its selector with the `labels` of [apps.yaml](../reference/apps.md).",
    reproducedBy: "folder",
  },
  {
    name: "unshared",
    what: "A user who signed in at one program is unknown at the next.",
    says: { status: ["NOT_SHARED", "is not shared"] },
    next: "Remove `perPod` from the `spec` of the SessionTier, and restart `spillway up`.",
    reproducedBy: "folder",
  },
  {
    name: "vanished",
    what: "A Demand was removed while it still had jobs.",
    says: { status: ["DEMAND_REMOVED", "Restore its manifest to keep them"] },
    next: "Restore the manifest within 10 minutes, and the jobs go on. Otherwise the jobs are deleted.",
    reproducedBy: "folder",
  },
  {
    name: "mistaken",
    what: "A changed file has a mistake, or needs a restart.",
    says: { status: ["CHANGE_NOT_IN_EFFECT", "The old version still runs"] },
    next: "The message has the file, the line and what to write there.",
    reproducedBy: "folder",
  },
  {
    name: "closed",
    what: "Nothing listens on the program's port.",
    says: { status: ["NOT_DELIVERING", "application not listening on port"] },
    next: "The program must listen on the port in `PORT`, on 127.0.0.1.",
    reproducedBy: "folder",
  },
  {
    name: "huge",
    what: "The table of sessions does not fit into the memory of the machine, so no session can be stored.",
    says: {
      status: ["TIER_NOT_SERVING", "keeps no sessions"],
      readyz: "the table of the session tier",
    },
    next: "Lower `spec.table`. `spillway up` notices the change.",
    reproducedBy: "folder",
  },
];
