import type { WorkerList, WorkerRow } from "../api.ts";
import { Link, paths } from "./address.tsx";
import { useRead } from "./client.ts";
import { formatDuration, formatShare } from "./format.ts";
import { NoneFound, Page } from "./layout.tsx";
import { type Column, Table } from "./table.tsx";
import { Meter, None, Value } from "./values.tsx";

const nameColumn: Column<WorkerRow> = {
  title: "Worker",
  cell: ({ name, demand, isGone }) => (
    <>
      <Link class="name" href={paths.jobs({ demand, worker: name })}>
        {name}
      </Link>{" "}
      {isGone && <span class="badge">Gone</span>}
    </>
  ),
};

const demandColumn: Column<WorkerRow> = {
  title: "Demand",
  cell: ({ demand }) =>
    demand === undefined ? <None /> : <Link href={paths.demand(demand)}>{demand}</Link>,
};

function FailedShare({ attempts, failed }: WorkerRow) {
  if (attempts === null || failed === null) return <Value of={null} />;
  if (attempts === 0) return <None />;
  return (
    <>
      <Value of={failed / attempts} format={formatShare} isBad />{" "}
      <Meter share={failed / attempts} tone="red" />
    </>
  );
}

const numberColumns: readonly Column<WorkerRow>[] = [
  {
    title: "Slots in use",
    kind: "number",
    cell: ({ running, slots, isGone }) => {
      if (isGone) return <None />;
      return running === null || slots === null ? <Value of={null} /> : `${running} of ${slots}`;
    },
  },
  { title: "Attempts", kind: "number", cell: (row) => <Value of={row.attempts} /> },
  { title: "Failed", kind: "number", cell: (row) => <Value of={row.failed} isBad /> },
  { title: "Share failed", kind: "number", cell: (row) => <FailedShare {...row} /> },
  {
    title: "Last error",
    cell: ({ name: worker, demand, lastCode: code }) =>
      code === undefined ? (
        <None />
      ) : (
        <Link class="code clip short" href={paths.jobs({ demand, worker })} title={code}>
          {code}
        </Link>
      ),
  },
  {
    title: "Mean running time",
    kind: "number",
    cell: (row) =>
      row.attempts === 0 ? <None /> : <Value of={row.meanRunMs} format={formatDuration} />,
  },
];

const idleColumn: Column<WorkerRow> = {
  title: "Why it gets nothing",
  kind: "text",
  cell: ({ idleReason }) => idleReason ?? <None />,
};

export function WorkerTable(props: WorkerList & { readonly hasDemands?: boolean }) {
  const { workers, hasDemands } = props;
  if (workers.length === 0) {
    return (
      <NoneFound title="No workers" isPartial={props.silent.length > 0}>
        A pod is a worker if a Capability selects it. It serves the Demands with the same contract.
      </NoneFound>
    );
  }
  const columns = [
    nameColumn,
    ...(hasDemands === true ? [demandColumn] : []),
    ...numberColumns,
    ...(workers.some(({ idleReason }) => idleReason !== undefined) ? [idleColumn] : []),
  ];
  const keyOf = ({ name, capability, demand }: WorkerRow) => [name, capability, demand].join();
  return <Table label="Workers" columns={columns} rows={workers} keyOf={keyOf} />;
}

export function WorkersPage() {
  return (
    <Page title="Workers" reading={useRead("workers", {}, 5_000)}>
      {(list) => (
        <>
          <WorkerTable {...list} hasDemands />
          <p class="footnote">
            The most failures come first, and pods that have gone last. Attempts count from the
            start of each Demand's primary.
          </p>
        </>
      )}
    </Page>
  );
}
