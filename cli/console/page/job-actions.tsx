/** The buttons that change jobs: chosen ones, all that match a filter, and those of a batch. */
import type {
  BatchView,
  BulkFilter,
  FailureRow,
  JobAction,
  JobDetail,
  ListedJob,
  JobState,
} from "../api.ts";
import { type Action, ActionButton, type Report } from "./actions.tsx";
import { parseBatchId } from "./address.tsx";
import { change, read } from "./client.ts";
import { countOf, formatNumber } from "./format.ts";
import { exactName } from "./text/exact-name.ts";

const wording = {
  redrive: {
    question: (jobs: string) => `Try ${jobs} again?`,
    consequence:
      "Each keeps its id and its saved steps, and gets all its attempts again. If a failed " +
      "step has ended one, it runs again, unless another step has followed it.",
    past: "Queued again:",
  },
  restart: {
    question: (jobs: string) => `Repeat all steps of ${jobs}?`,
    consequence:
      "Even the steps that are done run again, with new keys, so other systems cannot recognize " +
      "the repeat. Batches are added again, and the old ones go on. This cannot be undone.",
    past: "Started again:",
  },
  run: {
    question: (jobs: string) => `Run ${jobs} now?`,
    consequence: "Each stops waiting, and keeps the attempts that it has left.",
    past: "No longer delayed:",
  },
  cancel: {
    question: (jobs: string) => `Cancel ${jobs}?`,
    consequence:
      "A worker that runs one is told to stop. Batches that one has added go on. This cannot be " +
      "undone.",
    past: "Cancelled:",
  },
  discard: {
    question: (jobs: string) => `Discard ${jobs}?`,
    consequence: "Requests and outcomes are deleted. This cannot be undone.",
    past: "Discarded:",
  },
} as const;

const openStates: readonly JobState[] = ["ready", "delayed", "running"];

/** The states of the jobs that each action changes. */
export const statesOf: Readonly<Record<JobAction, readonly JobState[]>> = {
  redrive: ["dead"],
  restart: ["dead"],
  discard: ["dead"],
  cancel: openStates,
};

type OnEnd = Pick<Action, "onEnd">;

/** The texts of an action on `count` jobs. @param which Such as " with the code X". */
function describe(action: keyof typeof wording, count: number, which = "", noun = "job") {
  const { question, consequence, past } = wording[action];
  const jobs = countOf(count, noun);
  return {
    question: question(jobs + which),
    consequence,
    verb: question(jobs).slice(0, -1),
    isFinal: action !== "redrive" && action !== "run",
    report: (changed: number) => `${past} ${formatNumber(changed)} of ${jobs}.`,
  };
}

/** The texts that differ if an action is only on schedules. */
function describeSchedules(action: keyof typeof wording, count: number, which = "") {
  const texts = describe(action, count, which, "schedule");
  if (action === "cancel") return { ...texts, consequence: `${runsGoOn} This cannot be undone.` };
  if (action !== "run") return texts;
  const consequence = "It adds a run now, and goes on at its times.";
  return { ...texts, consequence, report: (changed: number) => `Runs added: ${changed}.` };
}

const runsGoOn = "A cancelled schedule adds no more runs, but a run that exists goes on.";

/** The report of a change without a limit, whose count moves until it runs. */
function reportOf(action: keyof typeof wording): Action["report"] {
  return (changed) => `${wording[action].past} ${countOf(changed, "job")}.`;
}

/** A redrive does not repair a dead schedule, and only the manifest ends its own. */
function canChange(action: JobAction, { state, schedule }: Pick<ListedJob, "state" | "schedule">) {
  if (!statesOf[action].includes(state)) return false;
  if (schedule === undefined || action === "discard") return true;
  return action === "cancel" && !schedule.uniqueKey.startsWith("spec.schedules/");
}

/** The buttons for what can be done to these jobs. Each counts the jobs that it would change. */
export function JobButtons(
  props: OnEnd & {
    readonly jobs: readonly Pick<
      ListedJob,
      "id" | "state" | "waitsForRetry" | "isSleeping" | "checkpointBytes" | "schedule"
    >[];
    /** Only the page of one job has read its checkpoint. */
    readonly detail?: Pick<JobDetail, "waits" | "redriveWarning">;
  },
) {
  const { jobs, detail, onEnd } = props;
  const coveredBy = (action: JobAction) => jobs.filter((it) => canChange(action, it));
  const button = (kind: keyof typeof wording, chosen: typeof jobs) => {
    const ids = chosen.map((it) => it.id);
    if (ids.length === 0) return null;
    const run = () => change("change-jobs", { action: kind, ids });
    const schedules = chosen.filter((it) => it.schedule !== undefined).length;
    const texts = (schedules === ids.length ? describeSchedules : describe)(kind, ids.length);
    const isMixed = kind === "cancel" && schedules > 0 && schedules < ids.length;
    const consequence = isMixed
      ? `${texts.consequence} The selection has ${countOf(schedules, "schedule")}. ${runsGoOn}`
      : (kind === "redrive" && detail?.redriveWarning) || texts.consequence;
    return <ActionButton action={{ ...texts, consequence, run, onEnd }}>{texts.verb}</ActionButton>;
  };
  const maySleepOn = detail
    ? detail.waits !== undefined
    : jobs.some((it) => it.isSleeping && it.checkpointBytes !== undefined);
  // A producer's delay or a snooze is cut only for one job at a time.
  const delayed = jobs.filter(
    (it) => it.state === "delayed" && (it.waitsForRetry || (jobs.length === 1 && !maySleepOn)),
  );
  return (
    <>
      {button("run", delayed)}
      {button("redrive", coveredBy("redrive"))}
      {button(
        "restart",
        coveredBy("restart").filter((it) => it.checkpointBytes !== undefined),
      )}
      {button("discard", coveredBy("discard"))}
      {button("cancel", coveredBy("cancel"))}
    </>
  );
}

/** The button beside a group of failures. It redrives dead jobs, or runs the retries now. */
export function RetryGroup(
  props: OnEnd &
    Pick<FailureRow, "title" | "count"> &
    Pick<BulkFilter, "demand" | "code"> & { readonly state: "dead" | "delayed" },
) {
  const { demand, state, code, title = code, count, onEnd } = props;
  const which = code === undefined ? ` of ${demand}` : ` with the error “${title}”`;
  // The number of retries always changes, so they have no limit. Each runs only once.
  const limit = state === "dead" ? count : undefined;
  const run: Action["run"] = (onProgress) =>
    change("change-matching", { action: "redrive", demand, state, code, limit }, onProgress);
  const texts =
    state === "dead"
      ? describe("redrive", count, which)
      : {
          ...describe("run", count, which),
          consequence: "They stop waiting for their retry, and so do those that have just failed.",
          report: reportOf("run"),
        };
  const label = state === "dead" ? "Try these again" : "Run these now";
  return (
    <ActionButton action={{ ...texts, run, onEnd }} label={`${label}: ${title ?? demand}`}>
      {label}
    </ActionButton>
  );
}

const matchingLabels: Readonly<Record<JobAction, string>> = {
  redrive: "Try all dead again",
  restart: "Repeat all steps of all dead",
  discard: "Discard all dead",
  cancel: "Cancel all open",
};

/** A button that counts the jobs which match a filter, asks, and changes no more than those. */
export function ChangeMatching(
  props: OnEnd & { readonly action: JobAction; readonly filter: BulkFilter },
) {
  const { action, filter, onEnd } = props;
  const { demand: _demand, batch, ...others } = filter;
  const isWholeBatch =
    action === "cancel" &&
    batch !== undefined &&
    Object.values(others).every((it) => it === undefined);
  const prepare = async (): Promise<Action | Report> => {
    const counted = await read("counts", { ...filter, action });
    if (!counted.ok) return { text: "Nothing was changed.", problems: [counted.failure.message] };
    const { counts } = counted.value;
    const count = statesOf[action].reduce((sum, state) => sum + counts[state], 0);
    if (count === 0 && !isWholeBatch) return reportOfNone(action, filter);
    const which = ` of ${describeFilter(filter)}`;
    const texts = (filter.isSchedule ? describeSchedules : describe)(action, count, which);
    const skips = action === "cancel" && !filter.isSchedule ? " Schedules go on." : "";
    const limit = isWholeBatch ? undefined : count;
    return {
      ...texts,
      consequence: isWholeBatch ? batchConsequence : texts.consequence + skips,
      report: isWholeBatch ? reportOf("cancel") : texts.report,
      run: (onProgress) => change("change-matching", { ...filter, action, limit }, onProgress),
      onEnd,
    };
  };
  return (
    <ActionButton action={prepare}>
      {isWholeBatch ? "Cancel the batch" : matchingLabels[action]}
    </ActionButton>
  );
}

function reportOfNone(action: JobAction, { isSchedule }: BulkFilter): Report {
  const skipped = isSchedule
    ? "Schedules of the manifest are skipped. To end one, remove it from spec.schedules."
    : "Schedules are skipped. To cancel them, select them, or show only schedules.";
  const problems = action === "cancel" && isSchedule !== false ? [skipped] : [];
  return { text: "No such job was found.", problems };
}

const batchConsequence =
  "Jobs that are added before you confirm are cancelled too, and the batch gets no more. A " +
  "parent that waits for it goes on to its next step. This cannot be undone.";

/** Such as `mails with the kind “welcome” and the error “BAD”`. */
function describeFilter({ demand, kind, batch, tenant, noTenant, code }: BulkFilter): string {
  const name = batch && (parseBatchId(batch)?.name ?? batch);
  const fields = { kind, batch: name, tenant, error: code };
  const parts = Object.entries(fields).flatMap(([label, it]) =>
    it ? `the ${label} “${exactName(it)}”` : [],
  );
  if (noTenant) parts.push("no tenant");
  return parts.length === 0 ? demand : `${demand} with ${parts.join(" and ")}`;
}

/** @param batches Its batches that have not ended. */
export function CancelParent(
  props: OnEnd & { readonly id: string; readonly batches: readonly BatchView[] },
) {
  const { id, batches, onEnd } = props;
  const which = batches.length === 1 ? "its batch" : `its ${batches.length} batches`;
  const open = countOf(
    batches.reduce((sum, it) => sum + (it.counts?.open ?? 0), 0),
    "open job",
  );
  const isKnown = batches.every((it) => it.counts !== undefined);
  const action: Action = {
    question: `Cancel this job and ${which}, with ${isKnown ? open : `at least ${open}`}?`,
    consequence:
      "Workers that run one are told to stop. Batches that the children have added go on. This " +
      "cannot be undone.",
    verb: `Cancel it and ${which}`,
    isFinal: true,
    report: reportOf("cancel"),
    run: (onProgress) => change("cancel-parent", { id }, onProgress),
    onEnd,
  };
  return <ActionButton action={action}>Cancel with {which}</ActionButton>;
}
