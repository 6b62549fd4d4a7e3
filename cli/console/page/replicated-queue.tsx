/** The sections of a Demand's page: replicated queue, pauses, limits, batches and schedules. */
import type { DemandDetail, ReplicationRow, ScheduleRow, StalledBatchRow } from "../api.ts";
import { SetPaused } from "./actions.tsx";
import { Link, parseBatchId, paths } from "./address.tsx";
import { countOf, formatDuration } from "./format.ts";
import { formatLocalTime } from "./text/dates.ts";
import { Facts, Section } from "./layout.tsx";
import { type Column, Table } from "./table.tsx";
import { NextTime, None, Value } from "./values.tsx";

const states = {
  redundant: { tone: "done", text: "Redundant" },
  alone: { tone: "delayed", text: "No backup" },
  stalled: { tone: "dead", text: "Stalled" },
  noPrimary: { tone: "dead", text: "No report of a primary" },
} as const;

const databaseStates = {
  ...states,
  redundant: { tone: "done", text: "In PostgreSQL" },
  away: { tone: "dead", text: "Database away" },
} as const;

export function ReplicatedQueue(row: ReplicationRow) {
  const { state, primary, backup, term, forwarders, database } = row;
  const shown = database?.problem === undefined ? state : "away";
  const { tone, text } = database === undefined ? states[state] : databaseStates[shown];
  const ageSeconds = database?.countsAgeSeconds;
  const counted = ageSeconds === undefined ? <None /> : `${Math.round(ageSeconds)} s ago`;
  return (
    <Section title="Queue">
      <Facts
        of={[
          ["State", <span class={`badge ${tone}`}>{text}</span>],
          ["Primary", primary ?? <None />],
          database === undefined ? ["Backup", backup ?? <None />] : ["Rows counted", counted],
          ["Pods that forward", forwarders],
          ["Term", term ?? <None />],
        ]}
      />
    </Section>
  );
}

export function Pauses(props: DemandDetail & { readonly onChange: () => void }) {
  const { demand, resumeHint, readAtMs } = props;
  // A queue refuses to resume while its manifest pauses it.
  const mayResume = props.pauses.every(({ by }) => by === "call");
  return props.pauses.map(({ by, sinceAtMs }) => (
    <div key={by} class="banner warn pause">
      <p>
        <strong>Paused by {by === "call" ? "a call" : "its manifest"}</strong>
        {sinceAtMs !== null && ` since ${formatLocalTime(sinceAtMs, readAtMs)}`}.{" "}
        {by === "call" ? "A program, the command or a console has made it." : resumeHint.text}
      </p>
      {by === "call"
        ? mayResume && <SetPaused demand={demand.name} isPaused={false} onEnd={props.onChange} />
        : resumeHint.command !== undefined && <pre class="command">{resumeHint.command}</pre>}
    </div>
  ));
}

export function StalledBatches({ stalledBatches, demand: { name: demand } }: DemandDetail) {
  if (stalledBatches.length === 0) return null;
  const columns: readonly Column<StalledBatchRow>[] = [
    {
      title: "Batch",
      cell: ({ id = "" }) => {
        const name = parseBatchId(id)?.name;
        if (name === undefined) return <Value of={null} />;
        return (
          <Link class="name" href={paths.jobs({ demand, batch: id })}>
            {name}
          </Link>
        );
      },
    },
    {
      title: "Waits for",
      cell: ({ open }) => (open === 0 ? "room for its next page" : countOf(open, "open job")),
    },
    { title: "Idle for", kind: "number", cell: (it) => formatDuration(it.idleSeconds * 1_000) },
    {
      title: "Parent",
      cell: ({ id = "" }) => {
        const parent = parseBatchId(id)?.parent;
        return parent === undefined ? (
          <Value of={null} />
        ) : (
          <Link href={paths.job(parent)}>Open</Link>
        );
      },
    },
  ];
  const keyOf = (row: StalledBatchRow) => row.id ?? String(stalledBatches.indexOf(row));
  return (
    <Section title="Stalled batches">
      <Table label="Stalled batches" columns={columns} rows={stalledBatches} keyOf={keyOf} />
    </Section>
  );
}

export function Limited({ limited, demand }: DemandDetail) {
  if (limited === undefined) return null;
  return (
    <div class="toolbar">
      <p class="footnote">
        Limits hold back {countOf(limited.jobs, "waiting job")}:{" "}
        <code>{limited.by.join(", ")}</code>
      </p>
      {limited.by.some((it) => it.startsWith("tenant.")) && (
        <Link href={paths.tenants(demand.name, { view: "managed" })}>
          Tenants with settings or a pause
        </Link>
      )}
    </div>
  );
}

export function Schedules({ demand, schedules, readAtMs }: DemandDetail) {
  if (schedules.length === 0) return null;
  const jobsOf = (name: string) =>
    paths.jobs({ demand: demand.name, key: `spec.schedules/${name}` });
  const columns: readonly Column<ScheduleRow>[] = [
    {
      title: "Name",
      cell: ({ name }) => (
        <Link class="name" href={jobsOf(name)}>
          {name}
        </Link>
      ),
    },
    { title: "Times", cell: ({ cron }) => <code>{cron}</code> },
    {
      title: "Next",
      kind: "number",
      cell: ({ next, timeZone }) =>
        next === undefined ? (
          <None />
        ) : (
          <NextTime atMs={Date.parse(next)} timeZone={timeZone} nowMs={readAtMs} />
        ),
    },
  ];
  return (
    <Section title="Schedules of the manifest">
      <Table label="Schedules" columns={columns} rows={schedules} keyOf={({ name }) => name} />
    </Section>
  );
}
