import { useEffect, useRef, useState } from "preact/hooks";
import type { ItemAction, ItemFilter, ItemList, ItemRow, ItemState } from "../api.ts";
import { Link, navigate, parseBatchId, paths, takeFields } from "./address.tsx";
import { useRead } from "./client.ts";
import { countOf } from "./format.ts";
import { ChangeMatching, ItemButtons, statesOf } from "./item-actions.tsx";
import { Empty, Field, Page } from "./layout.tsx";
import { Batch } from "./steps.tsx";
import { type Column, Table } from "./table.tsx";
import { None, State, stateWords, Time, Value } from "./values.tsx";

const states: readonly ItemState[] = [
  "ready",
  "delayed",
  "leased",
  "dead",
  "done",
  "cancelled",
  "expired",
];

const fieldLabels = {
  demand: "Demand",
  kind: "Kind",
  batch: "Batch",
  fairnessKey: "Fairness key",
  key: "Any key",
  code: "Error code",
  worker: "Worker",
  search: "Search",
} as const;

const pageSize = 100;

export function ItemsPage({ query }: { readonly query: URLSearchParams }) {
  const given = Object.fromEntries([...query].filter(([, value]) => value !== ""));
  const { demand, kind, batch, fairnessKey, key, code, worker, search, cursor } = given;
  const state = states.find((it) => it === query.get("state"));
  const filter: ItemFilter = { demand, state, kind, batch, fairnessKey, key, code, worker, search };
  const address = paths.items({ ...filter, cursor });
  // Only the first page can get new rows.
  const reading = useRead("items", { ...filter, cursor }, cursor === undefined ? 5_000 : undefined);
  // The rows never move by themselves. Later responses are only counted, until the person asks.
  const [held, setHeld] = useState<{ readonly address?: string; readonly list?: ItemList }>({});
  const latest = reading.value;
  const isHeld = held.address === address && held.list?.items.length !== 0;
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
      title="Items"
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
          {shown.items.length === 0 ? (
            <NoItems filter={filter} hasMore={shown.next !== undefined} />
          ) : (
            <Rows key={address} list={shown} latest={latest ?? shown} refresh={refresh} />
          )}
          <div class="pager">
            {cursor !== undefined && <Link href={paths.items(filter)}>Newest items</Link>}
            {shown.next !== undefined && (
              <Link href={paths.items({ ...filter, cursor: shown.next })}>Older items</Link>
            )}
          </div>
        </>
      )}
    </Page>
  );
}

function silentInEither(list: ItemList, latest: ItemList | undefined): ItemList["silent"] {
  const all = [...list.silent, ...(latest?.silent ?? [])];
  return [...new Map(all.map((it) => [it.pod, it])).values()];
}

function Filters({ filter, list }: { readonly filter: ItemFilter; readonly list?: ItemList }) {
  // The menus keep their entries while the next list is loading.
  const choices = useRef<ItemList["choices"]>({ demand: [], kind: [], worker: [] });
  choices.current = list?.choices ?? choices.current;
  const tab = (state: ItemState | undefined) => (
    <Link
      href={paths.items({ ...filter, state })}
      aria-current={state === filter.state ? "page" : undefined}
    >
      {state === undefined ? "All" : stateWords[state]}{" "}
      {state !== undefined && list?.counts !== undefined && (
        <Value of={list.counts[state]} isPartial={list.silent.length > 0} />
      )}
    </Link>
  );
  // The address may name a worker that has gone.
  const menu = (name: "demand" | "kind" | "worker") => (
    <Field key={name} label={fieldLabels[name]}>
      <select key={filter[name]} name={name}>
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
      <input key={filter[name]} name={name} defaultValue={filter[name] ?? ""} spellcheck={false} />
    </Field>
  );
  return (
    <>
      <nav class="tabs" aria-label="States">
        {[undefined, ...states].map(tab)}
      </nav>
      <form
        class="filters"
        onSubmit={(event) => navigate(paths.items({ ...takeFields(event), state: filter.state }))}
      >
        {(["demand", "kind", "worker"] as const).map(menu)}
        {(["search", "key", "fairnessKey", "batch", "code"] as const).map(field)}
        <button type="submit">Filter</button>
      </form>
    </>
  );
}

function BatchHead({ batch }: ItemList) {
  const parts = batch && parseBatchId(batch.id);
  if (batch === undefined || parts === undefined) return null;
  return (
    <div class="card prose">
      <Batch of={batch} name={parts.name}>
        <Link href={paths.item(parts.parent)}>Its parent</Link>
      </Batch>
    </div>
  );
}

/** The buttons for all items that match the filter, also those of other pages. */
function AllMatching(props: {
  readonly filter: ItemFilter;
  readonly list: ItemList;
  readonly onEnd: () => void;
}) {
  const { demand, key, worker, search, ...filter } = props.filter;
  const { items, next, counts } = props.list;
  if (demand === undefined || (key ?? worker ?? search) !== undefined) {
    const hint =
      "To change all pages at once, choose a Demand, and no worker, search or “any key”.";
    return next === undefined ? null : <p class="footnote">{hint}</p>;
  }
  const mayMatch = (state: ItemState): boolean =>
    state === (filter.state ?? state) &&
    (items.some((it) => it.state === state) || (next !== undefined && counts?.[state] !== 0));
  const hasSteps = items.some((it) => it.state === "dead" && it.checkpointBytes !== undefined);
  const actions: readonly ItemAction[] = ["redrive", "restart", "discard", "cancel"];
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

function NoItems({ filter, hasMore }: { readonly filter: ItemFilter; readonly hasMore: boolean }) {
  if (hasMore) {
    return (
      <Empty title="No match so far">
        Each pod looks at 10,000 items at a time. Older ones may still match.
      </Empty>
    );
  }
  if (Object.values(filter).every((value) => value === undefined)) {
    return (
      <Empty title="There are no items">
        They appear when a program adds them. <code>spillway send</code> adds one by hand.
      </Empty>
    );
  }
  return (
    <Empty title="No item matches">
      Keys and names must match exactly. Requests are not searched.{" "}
      <Link href="/items">Show all items</Link>
    </Empty>
  );
}

/** Says how the list would change if it were read again, or returns undefined if it would not. */
function describeChanges(list: ItemList, latest: ItemList): string | undefined {
  const shown = new Set(list.items.map(({ ticket }) => ticket));
  // Older items that have moved up from the next page are not new.
  const fromMs = list.next === undefined ? 0 : (list.items.at(-1)?.createdAtMs ?? 0);
  const added = latest.items.filter((it) => !shown.has(it.ticket) && it.createdAtMs > fromMs);
  if (added.length > 0) return `${added.length}${added.length === pageSize ? "+" : ""} new`;
  const states = new Map(latest.items.map(({ ticket, state }) => [ticket, state]));
  const changed = list.items.filter(
    ({ ticket, state, pod }) =>
      states.get(ticket) !== state && !latest.silent.some((it) => it.pod === pod),
  );
  return changed.length === 0 ? undefined : `${changed.length} changed`;
}

function Rows(props: {
  readonly list: ItemList;
  readonly latest: ItemList;
  readonly refresh: () => void;
}) {
  const { items, readAtMs } = props.list;
  const [tickets, setTickets] = useState<readonly string[]>([]);
  const selected = items.filter(({ ticket }) => tickets.includes(ticket));
  const isAll = selected.length === items.length;
  const toggle = (ticket: string): void =>
    setTickets(
      tickets.includes(ticket) ? tickets.filter((it) => it !== ticket) : [...tickets, ticket],
    );
  const selection: Column<ItemRow> = {
    kind: "narrow",
    title: (
      <label>
        <span class="hidden">Select all items of this page</span>
        <input
          type="checkbox"
          checked={isAll}
          onChange={() => setTickets(isAll ? [] : items.map(({ ticket }) => ticket))}
        />
      </label>
    ),
    cell: ({ ticket }) => (
      <input
        type="checkbox"
        aria-label={`Select ${shortTicket(ticket)}`}
        checked={tickets.includes(ticket)}
        onChange={() => toggle(ticket)}
      />
    ),
  };
  const hasKinds = items.some(({ kind }) => kind !== undefined);
  const changes = describeChanges(props.list, props.latest);
  const onEnd = (): void => {
    setTickets([]);
    props.refresh();
  };
  return (
    <>
      <div class="toolbar">
        <span class="muted">
          {selected.length > 0 && `${selected.length} selected of `}
          {countOf(items.length, "item")}
          {props.list.next !== undefined && " on this page"}, the newest first
        </span>
        <div class="buttons">
          <ItemButtons items={selected} onEnd={onEnd} />
        </div>
        {changes !== undefined && (
          <button type="button" class="news" onClick={props.refresh}>
            {changes}: refresh
          </button>
        )}
      </div>
      <Table
        label="Items"
        columns={[
          selection,
          ...itemColumns(readAtMs).filter(({ title }) => title !== "Kind" || hasKinds),
        ]}
        rows={items}
        keyOf={({ ticket }) => ticket}
      />
    </>
  );
}

/** Tickets of one queue differ only at their ends. */
export function shortTicket(ticket: string): string {
  return `…${ticket.slice(-10)}`;
}

function itemColumns(nowMs: number): readonly Column<ItemRow>[] {
  return [
    {
      title: "Ticket",
      cell: ({ ticket }) => (
        <Link class="code" href={paths.item(ticket)} title={ticket}>
          {shortTicket(ticket)}
        </Link>
      ),
    },
    { title: "State", cell: (it) => <State state={it.state} isSleeping={it.isSleeping} /> },
    { title: "Demand", cell: ({ demand }) => demand },
    { title: "Kind", cell: ({ kind }) => kind ?? <None /> },
    {
      title: "Key",
      cell: ({ idempotencyKey, orderingKey, uniqueKey, fairnessKey }) => {
        const key = idempotencyKey ?? orderingKey ?? uniqueKey ?? fairnessKey;
        if (key === undefined) return <None />;
        return (
          <span class="clip short" title={key}>
            {key}
          </span>
        );
      },
    },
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
