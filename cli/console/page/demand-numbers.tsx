import type { DemandRow, ItemState } from "../api.ts";
import { Link, paths } from "./address.tsx";
import { formatDuration, formatNumber, formatRate } from "./format.ts";
import type { Column } from "./table.tsx";
import { None, stateWords, Value } from "./values.tsx";

/** A count of items that leads to their list. */
function countColumn(state: ItemState, field: "waiting" | "delayed" | "running" | "dead") {
  const cell = ({ name, isPartial, [field]: count }: DemandRow) => {
    const value = <Value of={count} isBad={state === "dead"} isPartial={isPartial} />;
    if (count === null || count === 0) return value;
    const label = `${formatNumber(count)} ${stateWords[state].toLowerCase()} in ${name}`;
    return (
      <Link href={paths.items({ demand: name, state })} aria-label={label}>
        {value}
      </Link>
    );
  };
  return { title: stateWords[state], cell };
}

export function OldestWait(props: {
  readonly seconds: number | null;
  readonly isPartial?: boolean;
}) {
  const { seconds, isPartial } = props;
  if (seconds === 0 && isPartial !== true) return <None />;
  return <Value of={seconds} format={(it) => formatDuration(it * 1_000)} isPartial={isPartial} />;
}

function Workers({ workers, desiredWorkers }: DemandRow) {
  if (workers === null) return <Value of={null} />;
  return (
    <span class={workers < desiredWorkers ? "warn" : undefined}>
      {workers > desiredWorkers ? workers : `${workers} of ${desiredWorkers}`}
    </span>
  );
}

/** The numbers of a Demand: columns of the overview, and the head of its own page. */
export const demandNumbers: readonly (Column<DemandRow> & { readonly title: string })[] = [
  countColumn("ready", "waiting"),
  countColumn("delayed", "delayed"),
  countColumn("leased", "running"),
  countColumn("dead", "dead"),
  {
    title: "Oldest wait",
    cell: (row) => <OldestWait seconds={row.oldestWaitSeconds} isPartial={row.isPartial} />,
  },
  {
    title: "Done",
    cell: (row) => <Value of={row.donePerSecond} format={formatRate} isPartial={row.isPartial} />,
  },
  {
    title: "Failed",
    cell: ({ failedPerSecond, isPartial }) => (
      <Value of={failedPerSecond} format={formatRate} isBad isPartial={isPartial} />
    ),
  },
  { title: "Workers", cell: (row) => <Workers {...row} /> },
];
