import type { DemandRow } from "../api.ts";
import { Link, paths } from "./address.tsx";
import { Trend } from "./charts.tsx";
import { useRead } from "./client.ts";
import { demandNumbers } from "./demand-numbers.tsx";
import { countOf } from "./format.ts";
import { Empty, Page, Section } from "./layout.tsx";
import { Problems } from "./problems.tsx";
import { type Column, Table } from "./table.tsx";

const columns: readonly Column<DemandRow>[] = [
  {
    title: "Demand",
    cell: ({ name, isPaused }) => (
      <>
        <Link class="name" href={paths.demand(name)}>
          {name}
        </Link>{" "}
        {isPaused && <span class="badge delayed">Paused</span>}
      </>
    ),
  },
  ...demandNumbers.map((column) => ({ ...column, kind: "number" as const })),
  { title: "Last 15 min", kind: "narrow", cell: ({ trend }) => <Trend of={trend} /> },
];

export function OverviewPage() {
  const reading = useRead("overview", {}, 5_000);
  return (
    <Page title="Overview" reading={reading}>
      {({ problems, interimPods, demands, silent }) => (
        <>
          {problems.length > 0 && (
            <Section title={countOf(problems.length, "problem")}>
              <Problems of={problems} demands={demands} onChange={reading.reload} />
            </Section>
          )}
          {problems.length === 0 && silent.length === 0 && reading.failure === undefined && (
            <p class="banner good">
              <strong>No problems.</strong>
            </p>
          )}
          {interimPods !== undefined && <p class="banner warn">{interimPods}</p>}
          <Section title="Demands">
            {demands.length === 0 ? (
              <Empty title="There are no Demands">
                A Demand is a queue of work. <code>spillway init</code> writes a folder with one.
              </Empty>
            ) : (
              <Table label="Demands" columns={columns} rows={demands} keyOf={(row) => row.name} />
            )}
          </Section>
        </>
      )}
    </Page>
  );
}
