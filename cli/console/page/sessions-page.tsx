import { useLayoutEffect, useState } from "preact/hooks";
import type { ReliefRow, SessionFilter, SessionList, TierRow } from "../api.ts";
import { type Action, ActionButton } from "./actions.tsx";
import { AddressForm, navigate } from "./address.tsx";
import { change, queryString, useRead } from "./client.ts";
import { countOf, formatNumber, formatShare } from "./format.ts";
import { exactName } from "./text/exact-name.ts";
import { Empty, Field, Loaded, NoneFound, Page, Section } from "./layout.tsx";
import { type Column, Table } from "./table.tsx";
import { Meter, None, Time, Value } from "./values.tsx";

function Fill({ entries, capacity, isPartial }: TierRow & { readonly isPartial: boolean }) {
  if (isPartial) return <Value of={entries} isPartial />;
  if (entries === null || capacity === null) return <Value of={null} />;
  return (
    <>
      {formatNumber(entries)} of {formatNumber(capacity)}{" "}
      <Meter share={entries / (capacity || 1)} />
    </>
  );
}

function HitShare({ hits, misses }: TierRow) {
  if (hits === null || misses === null) return <Value of={null} />;
  return hits + misses === 0 ? <None /> : <>{formatShare(hits / (hits + misses))}</>;
}

function SessionCount({
  sessions,
  isShared,
  isPartial,
}: TierRow & { readonly isPartial: boolean }) {
  if (!isShared) return <Value of={sessions} isPartial={isPartial} />;
  return <Value of={sessions} format={(it) => (it === 0 ? "0" : `≈ ${formatNumber(it)}`)} />;
}

function ReliefHealth({ reliefs, desiredReliefs }: TierRow) {
  if (desiredReliefs === 0) return <None />;
  const ready = reliefs.filter(({ state }) => state === "ready").length;
  return (
    <span class={ready < desiredReliefs ? "bad" : undefined}>
      {ready} of {desiredReliefs} ready
    </span>
  );
}

const reliefStates = {
  ready: <span class="badge done">Ready</span>,
  notReady: <span class="badge delayed">Not ready</span>,
  silent: <span class="badge dead">No response</span>,
} as const;

const reliefColumns: readonly Column<ReliefRow>[] = [
  { title: "Pod", cell: ({ pod }) => <span class="name">{pod}</span> },
  { title: "State", cell: ({ state }) => reliefStates[state] },
  { title: "Replicas", kind: "number", cell: ({ replicas }) => <Value of={replicas} /> },
  {
    title: "Storage in use",
    kind: "number",
    cell: ({ replicas, capacity }) => {
      if (replicas === null) return <Value of={null} />;
      const share = capacity === null ? 0 : replicas / capacity;
      return (
        <>
          {share < 0.01 ? "below 1 %" : formatShare(share)} <Meter share={share} />
        </>
      );
    },
  },
  { title: "Problem", kind: "text", cell: ({ reason }) => reason ?? <None /> },
];

function ReliefPods({ name, reliefs }: TierRow) {
  if (reliefs.length === 0) return null;
  const title = `Relief pods of ${name}`;
  return (
    <Section title={title}>
      <Table label={title} columns={reliefColumns} rows={reliefs} keyOf={({ pod }) => pod} />
    </Section>
  );
}

const tierColumns = (isPartial: boolean): readonly Column<TierRow>[] => [
  {
    title: "SessionTier",
    cell: ({ name, isShared }) => (
      <>
        <span class="name">{name}</span> {isShared && <span class="badge running">Shared</span>}
      </>
    ),
  },
  {
    title: "Sessions",
    kind: "number",
    cell: (row) => <SessionCount {...row} isPartial={isPartial} />,
  },
  { title: "Relief pods", kind: "number", cell: (row) => <ReliefHealth {...row} /> },
  { title: "Pods", kind: "number", cell: (row) => <Value of={row.fronts} isPartial={isPartial} /> },
  {
    title: "Entries in their tables",
    kind: "number",
    cell: (row) => <Fill {...row} isPartial={isPartial} />,
  },
  { title: "Hits", kind: "number", cell: (row) => <Value of={row.hits} isPartial={isPartial} /> },
  {
    title: "Misses",
    kind: "number",
    cell: (row) => <Value of={row.misses} isPartial={isPartial} />,
  },
  { title: "Share of hits", kind: "number", cell: (row) => <HitShare {...row} /> },
  {
    title: "Evictions",
    kind: "number",
    cell: (row) => <Value of={row.evictions} isPartial={isPartial} isBad={!row.isShared} />,
  },
];

export function SessionsPage({ query: address }: { readonly query: URLSearchParams }) {
  const { tier, tag, index, query } = Object.fromEntries(address);
  const filter = tier === undefined ? undefined : { tier, tag, index, query };
  // Each click on Find searches again, also for the same tag.
  const [searches, setSearches] = useState(0);
  const find = (fields: object): void => {
    navigate(`/sessions${queryString(fields)}`);
    setSearches(searches + 1);
  };
  return (
    <Page title="Sessions" reading={useRead("tiers", {}, 5_000)}>
      {({ tiers, silent }) =>
        tiers.length === 0 ? (
          <NoneFound title="There is no SessionTier" isPartial={silent.length > 0}>
            With a SessionTier, all processes of a pod, or all pods, share their logins.
          </NoneFound>
        ) : (
          <>
            <Table
              label="Tiers"
              columns={tierColumns(silent.length > 0)}
              rows={tiers}
              keyOf={({ name }) => name}
            />
            {tiers.some(({ isShared }) => isShared) && (
              <p class="footnote">
                The tables of a shared tier are caches. An eviction there signs nobody out. Its
                sessions are estimated from its relief pods, which retain a tombstone for each
                sign-out until the maximum age, and count it too.
              </p>
            )}
            {tiers.map((row) => (
              <ReliefPods key={row.name} {...row} />
            ))}
            <Section title="Find sessions">
              <SearchForm tiers={tiers} filter={filter} onFind={find} />
              {filter === undefined ? (
                <Empty title="Look up the sessions of a user">
                  Enter a tag that your program gives them. Ids and values are never shown.
                </Empty>
              ) : (
                <Sessions key={searches} filter={filter} />
              )}
            </Section>
          </>
        )
      }
    </Page>
  );
}

function SearchForm(props: {
  readonly tiers: readonly TierRow[];
  readonly filter: SessionFilter | undefined;
  readonly onFind: (fields: object) => void;
}) {
  const { tiers, filter } = props;
  const [tierName, setTierName] = useState(filter?.tier);
  const [wantedIndex, setIndex] = useState(filter?.index);
  useLayoutEffect(() => {
    setTierName(filter?.tier);
    setIndex(filter?.index);
  }, [queryString(filter ?? {})]);
  const tier = tiers.find(({ name }) => name === tierName) ?? tiers[0];
  const index = tier?.indexes.find((name) => name === wantedIndex);
  const field = index === undefined ? "tag" : "query";
  return (
    <AddressForm onSubmit={props.onFind}>
      <Field label="SessionTier">
        <select
          name="tier"
          value={tier?.name}
          onChange={(it) => setTierName(it.currentTarget.value)}
        >
          {tiers.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </Field>
      <Field label="Search by">
        <select
          name="index"
          value={index ?? ""}
          onChange={(it) => setIndex(it.currentTarget.value)}
        >
          <option value="">a tag</option>
          {tier?.indexes.map((name) => (
            <option key={name} value={name}>
              the index {name}
            </option>
          ))}
        </select>
      </Field>
      <Field label={index === undefined ? "Tag" : "Query"}>
        <input
          key={field}
          name={field}
          required
          defaultValue={filter?.[field] ?? ""}
          placeholder={index === undefined ? "user ann" : "@country:{se}"}
          spellcheck={false}
        />
      </Field>
      <button type="submit">Find</button>
    </AddressForm>
  );
}

type Session = SessionList["sessions"][number];

function Sessions({ filter }: { readonly filter: SessionFilter }) {
  const reading = useRead("sessions", filter);
  const which = describeFilter(filter);
  const end = (count: number, handle?: string) => ({
    question: `End ${countOf(count, "session")} ${which}?`,
    consequence:
      handle === undefined
        ? "Their users are signed out, also from matching sessions that began since this search."
        : "Its user is signed out there. This cannot be undone.",
    verb: `End ${countOf(count, "session")}`,
    isFinal: true,
    run: () => change("end-sessions", { ...filter, handle }),
    report: (changed: number) => `Ended: ${countOf(changed, "session")} ${which}.`,
    onEnd: reading.reload,
  });
  const columns = ({ readAtMs, sessions }: SessionList): readonly Column<Session>[] => {
    const time = (title: string, field: "createdAtMs" | "lastUsedAtMs" | "expiresAtMs") => ({
      title,
      cell: (session: Session) => <Time atMs={session[field]} nowMs={readAtMs} />,
    });
    const hasPods = sessions.some(({ pod }) => pod !== undefined);
    return [
      { title: "Handle", cell: ({ handle }) => <code>{handle}</code> },
      ...(hasPods ? [{ title: "Pod", cell: ({ pod }: Session) => pod }] : []),
      time("Created", "createdAtMs"),
      time("Last used", "lastUsedAtMs"),
      time("Expires", "expiresAtMs"),
      {
        title: <span class="hidden">Action</span>,
        kind: "number",
        cell: ({ handle }) => (
          <ActionButton action={end(1, handle)} label={`End session ${handle}`}>
            End session
          </ActionButton>
        ),
      },
    ];
  };
  return (
    <Loaded reading={reading}>
      {(list) =>
        list.total === 0 ? (
          <NoSessions filter={filter} end={end(0)} isPartial={list.silent.length > 0} />
        ) : (
          <>
            <div class="toolbar">
              <span class="muted">
                {countOf(list.total, "session")} {which}
                {list.total > list.sessions.length &&
                  `, of which ${list.sessions.length} are listed`}
              </span>
              <ActionButton action={end(list.total)}>End all matching sessions</ActionButton>
            </div>
            <Table label="Sessions" columns={columns(list)} rows={list.sessions} keyOf={keyOf} />
          </>
        )
      }
    </Loaded>
  );
}

function describeFilter({ tier, tag = "", index, query = "" }: SessionFilter): string {
  const what = index === undefined ? `tag “${exactName(tag)}”` : `query “${query}”`;
  return `of ${tier} with the ${what}`;
}

/** A tag is worth revoking even if no list shows a session. */
function NoSessions(props: {
  readonly filter: SessionFilter;
  readonly end: Action;
  readonly isPartial: boolean;
}) {
  const { filter, end, isPartial } = props;
  const tag = `the tag “${exactName(filter.tag ?? "")}”`;
  const action: Action = {
    ...end,
    question: `Revoke ${tag}?`,
    consequence: "It also covers sessions that a late save or a gateway could bring back.",
    verb: "Revoke the tag",
    report: (changed) => `Revoked: ${tag}. Ended: ${countOf(changed, "session")}.`,
  };
  return (
    <>
      <div class="toolbar">
        <span class="muted">
          {isPartial ? "Sessions" : countOf(0, "session")} {describeFilter(filter)}
        </span>
        {filter.index === undefined && (
          <ActionButton action={action}>Revoke the tag anyway</ActionButton>
        )}
      </div>
      <NoneFound title="No session matches" isPartial={isPartial}>
        A tag must match exactly.
      </NoneFound>
    </>
  );
}

function keyOf({ handle, pod }: Session): string {
  return [handle, pod].join();
}
