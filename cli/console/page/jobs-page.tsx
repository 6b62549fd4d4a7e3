import { useEffect, useRef, useState } from "preact/hooks";
import type { JobAction, JobFilter, JobList, ListedJob, JobState } from "../api.ts";
import { AddressForm, Link, navigate, parseBatchId, paths } from "./address.tsx";
import { useRead } from "./client.ts";
import { countOf } from "./format.ts";
import { exactName } from "./text/exact-name.ts";
import { ChangeMatching, JobButtons, statesOf } from "./job-actions.tsx";
import { Empty, Field, NoneFound, Page } from "./layout.tsx";
import { Batch } from "./steps.tsx";
import { type Column, Table } from "./table.tsx";
import { TenantLink } from "./tenants/tenant-name.tsx";
import { NextTime, None, State, stateWords, Time, Value } from "./values.tsx";

const states: readonly JobState[] = [
  "ready",
  "delayed",
  "running",
  "dead",
  "done",
  "cancelled",
  "expired",
];

const fieldLabels = {
  demand: "Demand",
  kind: "Kind",
  batch: "Batch",
  tenant: "Tenant",
  key: "Any key",
  code: "Error code",
  worker: "Worker",
  search: "Search",
} as const;

const pageSize = 100;

export function JobsPage({ query }: { readonly query: URLSearchParams }) {
  const given = Object.fromEntries([...query].filter(([, value]) => value !== ""));
  const { demand, kind, batch, tenant, key, code, worker, search, cursor } = given;
  const state = states.find((it) => it === query.get("state"));
  const isSchedule = [true, false].find((it) => String(it) === query.get("isSchedule"));
  const fields = { demand, kind, batch, tenant, key, code, worker, search };
  const noTenant = query.get("noTenant") === "true" || undefined;
  const filter: JobFilter = { ...fields, noTenant, state, isSchedule };
  const address = paths.jobs({ ...filter, cursor });
  // Only the first page can get new rows.
  const reading = useRead("jobs", { ...filter, cursor }, cursor === undefined ? 5_000 : undefined);
  // The rows never move by themselves. Later responses are only counted, until the person asks.
  const [held, setHeld] = useState<{ readonly address?: string; readonly list?: JobList }>({});
  const latest = reading.value;
  const isHeld = held.address === address && held.list?.jobs.length !== 0;
  const list = isHeld ? held.list : latest;
  useEffect(() => {
    if (!isHeld && latest !== undefined) setHeld({ address, list: latest });
  }, [latest]);
  const refresh = (): void => {
    setHeld({});
    reading.reload();
  };
  return (
    <Page
      title="Jobs"
      reading={{ ...reading, value: list && { ...list, silent: silentInEither(list, latest) } }}
      controls={<Filters filter={filter} list={latest} />}
    >
      {(shown) => (
        <>
          <BatchHead {...(latest ?? shown)} />
          <AllMatching
            key={`all ${address}`}
            filter={filter}
            list={latest ?? shown}
            onEnd={refresh}
          />
          {shown.jobs.length === 0 ? (
            <NoJobs filter={filter} list={shown} />
          ) : (
            <Rows key={address} list={shown} latest={latest ?? shown} refresh={refresh} />
          )}
          <div class="pager">
            {cursor !== undefined && <Link href={paths.jobs(filter)}>Newest jobs</Link>}
            {shown.next !== undefined && (
              <Link href={paths.jobs({ ...filter, cursor: shown.next })}>Older jobs</Link>
            )}
          </div>
        </>
      )}
    </Page>
  );
}

function silentInEither(list: JobList, latest: JobList | undefined): JobList["silent"] {
  const all = [...list.silent, ...(latest?.silent ?? [])];
  return [...new Map(all.map((it) => [it.pod, it])).values()];
}

function Filters({ filter, list }: { readonly filter: JobFilter; readonly list?: JobList }) {
  // The menus keep their entries while the next list is loading.
  const choices = useRef<JobList["choices"]>({ demand: [], kind: [], worker: [] });
  choices.current = list?.choices ?? choices.current;
  const tab = (state: JobState | undefined) => (
    <Link
      href={paths.jobs({ ...filter, state })}
      aria-current={state === filter.state ? "page" : undefined}
    >
      {state === undefined ? "All" : stateWords[state]}{" "}
      {state !== undefined && list?.counts !== undefined && (
        <Value of={list.counts[state]} isPartial={list.isPartial || list.areCountsPartial} />
      )}
    </Link>
  );
  // The address may name a worker that has gone.
  const menu = (name: "demand" | "kind" | "worker") => (
    <Field key={name} label={fieldLabels[name]}>
      <select key={paths.jobs(filter)} name={name}>
        {[...new Set(["", ...choices.current[name], filter[name] ?? ""])].map((it) => (
          <option key={it} value={it} selected={it === filter[name]}>
            {it || "All"}
          </option>
        ))}
      </select>
    </Field>
  );
  const field = (name: keyof typeof fieldLabels) => (
    <Field key={name} label={fieldLabels[name]}>
      <input name={name} spellcheck={false} />
    </Field>
  );
  return (
    <>
      <nav class="tabs" aria-label="States">
        {[undefined, ...states].map(tab)}
      </nav>
      <AddressForm onSubmit={(fields) => navigate(paths.jobs({ ...fields, state: filter.state }))}>
        {(["demand", "kind", "worker"] as const).map(menu)}
        <ScheduleMenu key={paths.jobs(filter)} chosen={String(filter.isSchedule ?? "")} />
        {(["search", "key", "tenant", "batch", "code"] as const).map(field)}
        <label class="choice">
          <input type="checkbox" name="noTenant" value="true" /> Without a tenant
        </label>
        <button type="submit">Filter</button>
      </AddressForm>
    </>
  );
}

function ScheduleMenu({ chosen }: { readonly chosen: string }) {
  return (
    <Field label="Schedules">
      <select name="isSchedule">
        {Object.entries({ "": "Shown", true: "Only", false: "Hidden" }).map(([value, label]) => (
          <option key={value} value={value} selected={value === chosen}>
            {label}
          </option>
        ))}
      </select>
    </Field>
  );
}

function BatchHead({ batch }: JobList) {
  const parts = batch && parseBatchId(batch.id);
  if (batch === undefined || parts === undefined) return null;
  return (
    <div class="card prose">
      <Batch of={batch} name={parts.name}>
        <Link href={paths.job(parts.parent)}>Its parent</Link>
      </Batch>
    </div>
  );
}

/** The buttons for all jobs that match the filter, also those of other pages. */
function AllMatching(props: {
  readonly filter: JobFilter;
  readonly list: JobList;
  readonly onEnd: () => void;
}) {
  const { demand, key, worker, search, ...filter } = props.filter;
  const { jobs, next, counts } = props.list;
  if (demand === undefined || (key ?? worker ?? search) !== undefined) {
    const hint =
      "To change all pages at once, choose a Demand, and no worker, search or “any key”.";
    return next === undefined ? null : <p class="footnote">{hint}</p>;
  }
  const mayMatch = (state: JobState): boolean =>
    state === (filter.state ?? state) &&
    (jobs.some((it) => it.state === state) || (next !== undefined && counts?.[state] !== 0));
  const hasSteps = jobs.some((it) => it.state === "dead" && it.checkpointBytes !== undefined);
  const actions: readonly JobAction[] = ["redrive", "restart", "discard", "cancel"];
  const offered = actions.filter(
    (it) => statesOf[it].some(mayMatch) && (it !== "restart" || hasSteps),
  );
  if (offered.length === 0) return null;
  return (
    <div class="toolbar">
      <span class="muted">All that match the filter</span>
      <div class="buttons">
        {offered.map((action) => (
          <ChangeMatching
            key={action}
            action={action}
            filter={{ demand, ...filter }}
            onEnd={props.onEnd}
          />
        ))}
      </div>
    </div>
  );
}

function NoJobs({ filter, list }: { readonly filter: JobFilter; readonly list: JobList }) {
  if (list.next !== undefined) {
    return (
      <Empty title="No match so far">
        A search looks at 10,000 jobs at a time. Older ones may still match.
      </Empty>
    );
  }
  if (Object.values(filter).every((value) => value === undefined)) {
    return (
      <NoneFound title="There are no jobs" isPartial={list.isPartial}>
        They appear when a program adds them. <code>spillway send</code> adds one by hand.
      </NoneFound>
    );
  }
  return (
    <NoneFound title="No job matches" isPartial={list.isPartial}>
      Keys and names must match exactly. Requests are not searched.{" "}
      <Link href="/jobs">Show all jobs</Link>
    </NoneFound>
  );
}

/** Says how the list would change if it were read again, or returns undefined if it would not. */
function describeChanges(list: JobList, latest: JobList): string | undefined {
  const shown = new Set(list.jobs.map(({ id }) => id));
  // Older jobs that have moved up from the next page are not new.
  const fromMs = list.next === undefined ? 0 : (list.jobs.at(-1)?.createdAtMs ?? 0);
  const added = latest.jobs.filter((it) => !shown.has(it.id) && it.createdAtMs > fromMs);
  if (added.length > 0) return `${added.length}${added.length === pageSize ? "+" : ""} new`;
  const states = new Map(latest.jobs.map(({ id, state }) => [id, state]));
  // A job may be missing only because its primary is silent.
  const known = list.jobs.filter(({ id }) => states.has(id) || latest.silent.length === 0);
  const changed = known.filter(({ id, state }) => states.get(id) !== state);
  return changed.length === 0 ? undefined : `${changed.length} changed`;
}

function Rows(props: {
  readonly list: JobList;
  readonly latest: JobList;
  readonly refresh: () => void;
}) {
  const { jobs, readAtMs } = props.list;
  const [ids, setJobIds] = useState<readonly string[]>([]);
  const selected = jobs.filter(({ id }) => ids.includes(id));
  const isAll = selected.length === jobs.length;
  const toggle = (id: string): void =>
    setJobIds(ids.includes(id) ? ids.filter((it) => it !== id) : [...ids, id]);
  const selection: Column<ListedJob> = {
    kind: "narrow",
    title: (
      <label>
        <span class="hidden">Select all jobs of this page</span>
        <input
          type="checkbox"
          checked={isAll}
          onChange={() => setJobIds(isAll ? [] : jobs.map(({ id }) => id))}
        />
      </label>
    ),
    cell: ({ id }) => (
      <input
        type="checkbox"
        aria-label={`Select ${shortJobId(id)}`}
        checked={ids.includes(id)}
        onChange={() => toggle(id)}
      />
    ),
  };
  const changes = describeChanges(props.list, props.latest);
  const onEnd = (): void => {
    setJobIds([]);
    props.refresh();
  };
  return (
    <>
      <div class="toolbar">
        <span class="muted">
          {selected.length > 0 && `${selected.length} selected of `}
          {countOf(jobs.length, "job")}
          {props.list.next !== undefined && " on this page"}, the newest first
        </span>
        <div class="buttons">
          <JobButtons jobs={selected} onEnd={onEnd} />
        </div>
        {changes !== undefined && (
          <button type="button" class="news" onClick={props.refresh}>
            {changes}: refresh
          </button>
        )}
      </div>
      <Table
        label="Jobs"
        columns={[selection, ...jobColumns(jobs, readAtMs)]}
        rows={jobs}
        keyOf={({ id }) => id}
      />
    </>
  );
}

/** Job ids of one queue differ only at their ends. */
export function shortJobId(id: string): string {
  return `…${id.slice(-10)}`;
}

/** The columns of a list of these jobs. It leaves out the labels that none of them has. */
export function jobColumns(
  jobs: readonly ListedJob[],
  nowMs: number,
): readonly Column<ListedJob>[] {
  const unused: readonly unknown[] = [
    ...(jobs.some(({ tenant }) => tenant) ? [] : ["Tenant"]),
    ...(jobs.some(({ kind }) => kind) ? [] : ["Kind"]),
    ...(jobs.some(keyOf) ? [] : ["Key"]),
    ...(jobs.some(({ schedule }) => schedule) ? [] : ["Schedule"]),
    // A schedule never runs, so these would be empty.
    ...(jobs.every(({ schedule }) => schedule) ? ["Attempts", "Last worker"] : []),
  ];
  return allColumns(nowMs).filter(({ title }) => !unused.includes(title));
}

function keyOf({ idempotencyKey, orderingKey, uniqueKey }: ListedJob): string | undefined {
  return idempotencyKey ?? orderingKey ?? uniqueKey;
}

function ScheduleCell(props: { readonly of: ListedJob["schedule"]; readonly nowMs: number }) {
  if (props.of === undefined) return <None />;
  const { cron, timeZone, nextEpochMs } = props.of;
  return (
    <>
      <span class="clip medium" title={`${cron} ${timeZone}`}>
        <code>{cron}</code> {nextEpochMs === undefined && timeZone}
      </span>
      {nextEpochMs !== undefined && (
        <span class="muted">
          next <NextTime atMs={nextEpochMs} timeZone={timeZone} nowMs={props.nowMs} />
        </span>
      )}
    </>
  );
}

function allColumns(nowMs: number): readonly Column<ListedJob>[] {
  return [
    {
      title: "Id",
      cell: ({ id }) => (
        <Link class="code" href={paths.job(id)} title={id}>
          {shortJobId(id)}
        </Link>
      ),
    },
    { title: "State", cell: (it) => <State {...it} /> },
    { title: "Demand", cell: ({ demand }) => demand },
    {
      title: "Tenant",
      cell: ({ demand, tenant }) =>
        tenant ? <TenantLink class="clip short" demand={demand} tenant={tenant} /> : <None />,
    },
    { title: "Kind", cell: ({ kind }) => kind ?? <None /> },
    {
      title: "Key",
      cell: (job) => {
        const key = keyOf(job);
        if (key === undefined) return <None />;
        return (
          <span class="clip short" title={exactName(key)}>
            {exactName(key)}
          </span>
        );
      },
    },
    { title: "Schedule", cell: ({ schedule }) => <ScheduleCell of={schedule} nowMs={nowMs} /> },
    {
      title: "Request",
      cell: ({ preview }) =>
        preview === undefined ? (
          <None />
        ) : (
          <code class="clip medium" title={preview}>
            {preview}
          </code>
        ),
    },
    { title: "Added", kind: "number", cell: (it) => <Time atMs={it.createdAtMs} nowMs={nowMs} /> },
    { title: "Attempts", kind: "number", cell: ({ attemptCount }) => attemptCount },
    { title: "Last worker", cell: ({ worker }) => worker ?? <None /> },
    {
      title: "Last error",
      cell: ({ code, message }) =>
        code === undefined && message === undefined ? (
          <None />
        ) : (
          <span class="clip" title={message}>
            <code>{code}</code> <span class="muted">{message}</span>
          </span>
        ),
    },
  ];
}
