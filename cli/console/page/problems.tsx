import type { ProblemView } from "../api.ts";
import { Link, paths } from "./address.tsx";
import { withLocalTimes } from "./format.ts";

const shownAtFirst = 5;

/** For problems whose text has no next step, or one that is meant for a terminal. */
const nextSteps: Readonly<Record<string, string>> = {
  ITEMS_DEAD: "Its page groups them by error. Correct the cause, then try them again there.",
  NO_PROVIDER: "Start a worker that a Capability with the same contract selects.",
  PROVIDERS_MISSING: "Start more workers, or lower desiredProviders.",
  QUEUE_FULL: "Start more workers, or raise queue.maxItems and queue.maxBytes.",
  DEMAND_PAUSED: "Its page shows how to resume it.",
  INCOMPATIBLE: "Give both the same contract, or two versions in which no field has two types.",
  PEER_NOT_CONNECTED: "Check that no NetworkPolicy or firewall is between the two.",
};

/** The first sentence of a problem, and what to do about it. */
function splitProblem({ code, text }: ProblemView): readonly [string, string] {
  const [, first = text, rest = ""] = /^(.+?\.) (.+)$/s.exec(text) ?? [];
  return [first, `${code === "ITEMS_DEAD" ? "" : rest} ${nextSteps[code] ?? ""}`];
}

/**
 * The sentences of `spillway status`.
 * @param demands A problem that names one of these gets a link to it.
 */
export function Problems(props: {
  readonly of: readonly ProblemView[];
  readonly demands?: ReadonlySet<string>;
}) {
  const rows = props.of.map(({ code, text }) => {
    const [first, rest] = splitProblem({ code, text: withLocalTimes(text, Date.now()) });
    const demand = /\bDemand ([a-z0-9.-]*[a-z0-9])/.exec(text)?.[1];
    return (
      <li>
        <p title={code}>
          <strong>{first}</strong> <span class="muted">{rest}</span>
        </p>
        {demand !== undefined && props.demands?.has(demand) === true && (
          <Link href={paths.demand(demand)}>Open {demand}</Link>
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
