import type { ProblemView } from "../api.ts";
import { Link, paths } from "./address.tsx";

const shownAtFirst = 5;

/**
 * The sentences of `spillway status` or `spillway explain`.
 * @param demands A problem that names one of these gets a link to it.
 */
export function Problems(props: {
  readonly of: readonly ProblemView[];
  readonly demands?: ReadonlySet<string>;
}) {
  const rows = props.of.map(({ code, text }) => {
    const [, first = text, rest = ""] = /^(.+?\.) (.+)$/s.exec(text) ?? [];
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
