import type { DemandRow } from "../api.ts";
import { Link, paths } from "./address.tsx";
import { Trend } from "./charts.tsx";
import { useRead } from "./client.ts";
import { demandNumbers } from "./demand-numbers.tsx";
import { countOf } from "./format.ts";
import { NoneFound, Page, Section } from "./layout.tsx";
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

function isFlowing({ heldBack, isPausedByWorker, waiting }: DemandRow): boolean {
  return heldBack === undefined && !isPausedByWorker && waiting !== null;
}

function WorkerPauses({ of: demands }: { readonly of: readonly DemandRow[] }) {
  return demands
    .filter((it) => it.isPausedByWorker)
    .map(({ name }) => (
      <p key={name} class="banner warn">
        <strong>A worker has paused {name}.</strong> Only jobs of cost 0 start. A waiting job shows
        why, and until when.{" "}
        <Link href={paths.jobs({ demand: name, state: "ready" })}>Show the jobs</Link>
      </p>
    ));
}

function PausedTenants({ of: demands }: { readonly of: readonly DemandRow[] }) {
  return demands.flatMap(({ name, heldBack }) =>
    heldBack === undefined ? (
      []
    ) : (
      <p key={name} class="banner warn">
        <strong>Tenants of {name} are paused.</strong> Pauses and limits hold back{" "}
        {countOf(heldBack, "job")}.{" "}
        <Link href={paths.tenants(name, { view: "managed" })}>Show the tenants</Link>
      </p>
    ),
  );
}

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
          {problems.length === 0 &&
            silent.length === 0 &&
            demands.every(isFlowing) &&
            reading.failure === undefined && (
              <p class="banner good">
                <strong>No problems.</strong>
              </p>
            )}
          <PausedTenants of={demands} />
          <WorkerPauses of={demands} />
          {interimPods !== undefined && <p class="banner warn">{interimPods}</p>}
          <Section title="Demands">
            {demands.length === 0 ? (
              <NoneFound title="There are no Demands" isPartial={silent.length > 0}>
                A Demand is a queue of work. <code>spillway init</code> writes a folder with one.
              </NoneFound>
            ) : (
              <Table label="Demands" columns={columns} rows={demands} keyOf={(row) => row.name} />
            )}
          </Section>
        </>
      )}
    </Page>
  );
}
