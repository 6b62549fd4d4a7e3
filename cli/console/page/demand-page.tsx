import type { DemandDetail, FailureRow } from "../api.ts";
import { SetPaused } from "./actions.tsx";
import { Link, paths } from "./address.tsx";
import { Chart, type ChartSpec } from "./charts.tsx";
import { useRead } from "./client.ts";
import { demandNumbers, Kinds } from "./demand-numbers.tsx";
import { RetryGroup } from "./job-actions.tsx";
import { Empty, Facts, Page, Section } from "./layout.tsx";
import { Problems } from "./problems.tsx";
import {
  Limited,
  Pauses,
  ReplicatedQueue,
  Schedules,
  StalledBatches,
} from "./replicated-queue.tsx";
import { type Column, Table } from "./table.tsx";
import { BusiestTenants } from "./tenants/tenant-table.tsx";
import { counts, durations, rates } from "./ticks.ts";
import { Meter, Time, Value } from "./values.tsx";
import { WorkerTable } from "./workers-page.tsx";

const charts: readonly ChartSpec[] = [
  {
    title: "Jobs in the queue",
    quantity: counts,
    series: [
      { label: "Ready", field: "waiting", colour: "amber" },
      { label: "Delayed", field: "delayed", colour: "violet" },
      { label: "Running", field: "running", colour: "blue" },
    ],
  },
  {
    title: "Rates",
    quantity: rates,
    series: [
      { label: "Added", field: "addedPerSecond", colour: "blue" },
      { label: "Done", field: "donePerSecond", colour: "green" },
      { label: "Failed", field: "failedPerSecond", colour: "red" },
    ],
  },
  {
    title: "Waiting time",
    quantity: durations,
    series: [
      { label: "p50", field: "waitP50Ms", colour: "blue" },
      { label: "p99", field: "waitP99Ms", colour: "violet" },
    ],
  },
  {
    title: "Running time",
    quantity: durations,
    series: [
      { label: "p50", field: "runP50Ms", colour: "blue" },
      { label: "p99", field: "runP99Ms", colour: "violet" },
    ],
  },
];

export function DemandPage({ name }: { readonly name: string }) {
  const reading = useRead("demand", { name }, 2_000);
  const mayPause = reading.value?.pauses.length === 0;
  const actions = (
    <>
      <Link href={paths.tenants(name)}>Tenants</Link>
      <Link href={paths.jobs({ demand: name, isSchedule: true })}>All schedules</Link>
      {mayPause && <SetPaused demand={name} isPaused onEnd={reading.reload} />}
    </>
  );
  return (
    <Page title={name} kind="Demand" reading={reading} actions={actions}>
      {(detail) => (
        <>
          <Pauses {...detail} onChange={reading.reload} />
          <Facts
            isLarge
            of={demandNumbers.map(({ title, cell }) => [title, cell(detail.demand)])}
          />
          <Limited {...detail} />
          <OtherProblems {...detail} />
          <StalledBatches {...detail} />
          <BusiestTenants demand={name} isBusy={detail.hasBusyTenants} />
          <Kinds {...detail} />
          <Schedules {...detail} />
          {detail.retries.length > 0 && (
            <Section title="Jobs that wait for a retry, by error">
              <Failures detail={detail} state="delayed" onChange={reading.reload} />
            </Section>
          )}
          <Section
            title="Dead jobs by error"
            aside={<Link href={paths.jobs({ demand: name })}>All its jobs</Link>}
          >
            <Failures detail={detail} state="dead" onChange={reading.reload} />
          </Section>
          <Section title="The last hour">
            <History {...detail} />
          </Section>
          <Section title="Workers">
            <WorkerTable {...detail} />
          </Section>
          {detail.replication !== undefined && <ReplicatedQueue {...detail.replication} />}
          <Contract {...detail} />
        </>
      )}
    </Page>
  );
}

/** Other parts of the page say more about these than their sentences do. */
const shownElsewhere = ["JOBS_DEAD", "DEMAND_PAUSED", "BATCH_STALLED"];

function OtherProblems({ problems }: DemandDetail) {
  const others = problems.filter(({ code }) => !shownElsewhere.includes(code));
  return others.length === 0 ? null : <Problems of={others} />;
}

function Unknown() {
  return <Empty title="Unknown">The primary of this Demand has not responded.</Empty>;
}

function Failures(props: {
  readonly detail: DemandDetail;
  readonly state: "dead" | "delayed";
  readonly onChange: () => void;
}) {
  const { detail, state } = props;
  const { readAtMs } = detail;
  const [label, failures] =
    state === "dead" ? ["Errors", detail.failures] : ["Retries", detail.retries];
  const demand = detail.demand.name;
  if (failures === null) return <Unknown />;
  if (failures.length === 0) {
    return (
      <Empty title="No dead jobs">A job is dead when it is rejected or has no attempt left.</Empty>
    );
  }
  const most = Math.max(...failures.map(({ count }) => count));
  const columns: readonly Column<FailureRow>[] = [
    {
      title: "Error",
      cell: ({ code, title = code }) => (
        <Link class="code wrap" href={paths.jobs({ demand, state, code })}>
          {title}
        </Link>
      ),
    },
    {
      title: "Jobs",
      kind: "number",
      cell: ({ count }) => (
        <>
          <Value of={count} /> <Meter share={count / most} tone="red" />
        </>
      ),
    },
    { title: "Last", kind: "number", cell: (it) => <Time atMs={it.lastAtMs} nowMs={readAtMs} /> },
    {
      title: <span class="hidden">Action</span>,
      kind: "number",
      cell: (group) => (
        <RetryGroup demand={demand} state={state} {...group} onEnd={props.onChange} />
      ),
    },
  ];
  return <Table label={label} columns={columns} rows={failures} keyOf={({ code }) => code} />;
}

function History({ history }: DemandDetail) {
  if (history === null) return <Unknown />;
  return (
    <div class="charts">
      {charts.map((spec) => (
        <Chart key={spec.title} spec={spec} of={history} />
      ))}
    </div>
  );
}

function Contract({ request, response }: DemandDetail) {
  if (request === "") return null;
  return (
    <p class="footnote">
      Contract: <code>{request === response ? request : `${request} → ${response}`}</code>
    </p>
  );
}
