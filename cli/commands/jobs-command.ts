/** `spillway jobs`: lists jobs, the newest first. */
import { type Command, Option } from "commander";
import { parseDuration } from "../../runtime/index.ts";
import { addFilterOptions, type FilterFlags, filterOf } from "./admin-commands.ts";
import { formatSeconds } from "../../runtime/pure/duration-format.ts";
import type { ClusterFlags } from "./cluster-flags.ts";
import type { CommandContext } from "./command-context.ts";
import type { JobFilter, ListedJob } from "../console/api.ts";
import { maxPageJobs, readJobs } from "../console/job-views.ts";
import { type ListPosition, listStart } from "../console/merge-jobs.ts";
import { findQueues, type Queues } from "../console/query-queues.ts";
import { openSource } from "../console/source.ts";
import { exitCode, parseCount, reportingErrors } from "../exit-code.ts";
import { formatSchedule, formatSection, jobStates, oneLine } from "../inspect/index.ts";
import { printable } from "../printable.ts";
import { addTargetOptions, takeTarget } from "../target.ts";

interface JobsFlags
  extends ClusterFlags,
    FilterFlags,
    Pick<JobFilter, "key" | "worker" | "search"> {
  readonly limit: number;
  readonly json?: true;
}

/** The output of `spillway jobs --json`. */
interface JobsOutput {
  readonly jobs: readonly Omit<ListedJob, "attempts">[];
  readonly hasMore: boolean;
  /** One message for each pod that may have missing jobs, and why they are missing. */
  readonly problems: readonly string[];
}

const maxJobs = 10_000;

export function jobsCommand(program: Command, { host, onDone }: CommandContext): void {
  const command = program
    .command("jobs")
    .description("List jobs, the newest first.")
    .usage("[options] FOLDER [DEMAND] | -n NAMESPACE [DEMAND]")
    .argument("[words...]", "the folder, and the name of a Demand (default: all)")
    .addOption(new Option("--state <state>", "only jobs in this state").choices(jobStates));
  addFilterOptions(command)
    .option("--key <key>", "only jobs that have this as any of their keys")
    .option("--worker <pod>", "only jobs with an attempt at this worker")
    .option(
      "--search <text>",
      "only jobs with this key, kind, end of an id, or text in their error",
    )
    .option(
      "--limit <count>",
      `most jobs to list, up to ${maxJobs}`,
      (text) => parseCount(text, maxJobs),
      100,
    )
    .option("--json", "print the jobs as one JSON object");
  addTargetOptions(command).action(async (given: string[], flags: JobsFlags) => {
    const hasDemand = given.length > (flags.namespace === undefined ? 1 : 0);
    const { target, args } = takeTarget(command, given, hasDemand ? ["DEMAND"] : []);
    const { key, worker, search, limit } = flags;
    const { olderThan, ...fields } = filterOf(flags);
    const age = olderThan === undefined ? undefined : parseDuration(olderThan);
    if (age?.ok === false) command.error(`error: --older-than: ${age.error.message}`);
    const chosen = { ...fields, key, worker, search };
    const filter = { demand: args[0], ...chosen, olderThanMs: age?.ok ? age.valueMs : undefined };
    const exitStatus = await reportingErrors(async () => {
      const source = await openSource(target, host);
      const listed = await findQueues(source, filter.demand)
        .then((queues) => listJobs(queues, filter, limit))
        .finally(() => source.close());
      const text = flags.json ? JSON.stringify(listed, undefined, 2) : format(listed, Date.now());
      process.stdout.write(`${printable(text)}\n`);
      return listed.problems.length === 0 ? exitCode.done : exitCode.bad;
    });
    onDone(exitStatus);
  });
}

async function listJobs(queues: Queues, filter: JobFilter, limit: number): Promise<JobsOutput> {
  const jobs: JobsOutput["jobs"][number][] = [];
  const problems = new Map<string, string>();
  let asked = queues;
  let from: ListPosition | undefined = listStart;
  // One more than the limit tells whether there are more.
  while (from !== undefined && jobs.length <= limit) {
    const page = await readJobs(asked, filter, from, Math.min(maxPageJobs, limit + 1));
    // A list has no attempts, and an empty array would say that there were none.
    jobs.push(...page.jobs.map(({ attempts: _attempts, ...job }) => job));
    for (const { pod, reason } of page.silent) problems.set(pod, `${pod}: ${reason}`);
    // Each further page would wait for these pods again.
    const endpoints = asked.endpoints.filter(({ name }) => !problems.has(name));
    asked = { ...asked, endpoints, silent: page.silent };
    from = page.next;
  }
  const hasMore = jobs.length > limit;
  return { jobs: jobs.slice(0, limit), hasMore, problems: [...problems.values()] };
}

function format({ jobs, hasMore, problems }: JobsOutput, nowMs: number): string {
  // A batch's id is long, and most Demands have none of these labels.
  const labels = (["tenant", "kind", "batch"] as const).filter((name) =>
    jobs.some((it) => it[name]),
  );
  const hasSchedules = jobs.some((it) => it.schedule);
  const rows = jobs.map((job) =>
    [
      job.id,
      job.demand,
      ...labels.map((name) => job[name] ?? "-"),
      job.state,
      formatSeconds(Math.max(0, nowMs - job.createdAtMs)),
      String(job.attemptCount),
      job.worker ?? "-",
      job.idempotencyKey ?? job.orderingKey ?? job.uniqueKey ?? "-",
      ...(hasSchedules ? [job.schedule ? formatSchedule(job.schedule) : "-"] : []),
      job.preview ?? "-",
      [job.code, job.message].filter(Boolean).join(": "),
    ].map(oneLine),
  );
  const head = [
    "JOB_ID",
    "DEMAND",
    ...labels.map((name) => name.toUpperCase()),
    "STATE",
    "AGE",
    "ATTEMPTS",
    "WORKER",
    "KEY",
    ...(hasSchedules ? ["SCHEDULE"] : []),
    "REQUEST",
    "ERROR",
  ];
  const count = `${jobs.length} ${jobs.length === 1 ? "job" : "jobs"}`;
  const title = hasMore ? `the newest ${count}. Raise --limit to see more` : count;
  const table = rows.length === 0 ? [title] : formatSection(title, [head, ...rows]);
  return [...table, ...problems].join("\n");
}
