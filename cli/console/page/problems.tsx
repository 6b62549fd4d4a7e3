import type { DemandRow, ProblemView } from "../api.ts";
import { Link, paths } from "./address.tsx";
import { withLocalTimes } from "./text/dates.ts";
import { RetryGroup } from "./job-actions.tsx";

const shownAtFirst = 5;

/** For problems whose text has no next step, or one that is meant for a terminal. */
const nextSteps: Readonly<Record<string, string>> = {
  ATTEMPTS_FAILING:
    "Correct the cause. The jobs then run at their next retry, or you can run them now.",
  JOBS_DEAD: "Its page groups them by error. Correct the cause, then try them again there.",
  DEAD_JOBS_FILL_QUEUE: "At 100 % adds are refused. Try them again or discard them on its page.",
  SCHEDULES_DEAD:
    "They are among its dead jobs. Add each again with a valid request, expression and zone, " +
    "or discard it.",
  NO_WORKER: "Start a worker that a Capability with the same contract selects.",
  WORKERS_MISSING: "Start more workers, or lower desiredProviders.",
  QUEUE_FULL:
    "If unfinished jobs fill it, start more workers, or raise queue.maxJobs and queue.maxBytes.",
  DEMAND_PAUSED: "Its page shows how to resume it.",
  KIND_UNKNOWN: "Start a worker that has the code, or open the kind's jobs and cancel them.",
  BATCH_STALLED: "The Demand's page links to the batch and its parent.",
  DELIVERY_STALLED:
    "A ready job's page says why it waits. If it shows no cause, restart the worker.",
  INCOMPATIBLE: "Give both the same contract, or two versions in which no field has two types.",
  PEER_NOT_CONNECTED: "Check that no NetworkPolicy or firewall is between the two.",
};

/** Their texts name a command, where the console has a button or a link. */
const forTerminal = [
  "JOBS_DEAD",
  "DEAD_JOBS_FILL_QUEUE",
  "SCHEDULES_DEAD",
  "ATTEMPTS_FAILING",
  "DEMAND_PAUSED",
  "KIND_UNKNOWN",
  "BATCH_STALLED",
  "DELIVERY_STALLED",
];

/** The first sentence of a problem, and what to do about it. */
function splitProblem({ code, text }: ProblemView): readonly [string, string] {
  const [, first = text, rest = ""] = /^(.+?\.) (.+)$/s.exec(text) ?? [];
  return [first, `${forTerminal.includes(code) ? "" : rest} ${nextSteps[code] ?? ""}`];
}

/**
 * The sentences of `spillway status`.
 * @param demands A problem that names one of these gets a link to it, and a button if one helps.
 */
export function Problems(props: {
  readonly of: readonly ProblemView[];
  readonly demands?: readonly DemandRow[];
  readonly onChange?: () => void;
}) {
  const rows = props.of.map(({ code, text }) => {
    const [first, rest] = splitProblem({ code, text: withLocalTimes(text, Date.now()) });
    const name = /\bDemand ([a-z0-9.-]*[a-z0-9])/.exec(text)?.[1];
    const { name: demand, retrying = 0 } = props.demands?.find((it) => it.name === name) ?? {};
    return (
      <li>
        <p title={code}>
          <strong>{first}</strong> <span class="muted">{rest}</span>
        </p>
        {demand !== undefined && <Link href={paths.demand(demand)}>Open {demand}</Link>}
        {demand !== undefined && code === "ATTEMPTS_FAILING" && retrying > 0 && (
          <RetryGroup
            demand={demand}
            state="delayed"
            count={retrying}
            onEnd={() => props.onChange?.()}
          />
        )}
      </li>
    );
  });
  return (
    <div class="card problems">
      <ul>{rows.slice(0, shownAtFirst)}</ul>
      {rows.length > shownAtFirst && (
        <details>
          <summary>{rows.length - shownAtFirst} more</summary>
          <ul>{rows.slice(shownAtFirst)}</ul>
        </details>
      )}
    </div>
  );
}
