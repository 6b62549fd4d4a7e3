import { useState } from "preact/hooks";
import type { Attempt, ItemDetail } from "../api.ts";
import { ItemButtons, LiftHolds } from "./actions.tsx";
import { Link, paths } from "./address.tsx";
import { useRead } from "./client.ts";
import { formatClock, formatDuration, withLocalTimes } from "./format.ts";
import { shortTicket } from "./items-page.tsx";
import { Banner, Empty, Facts, Page, Section } from "./layout.tsx";
import { None, State, Time } from "./values.tsx";

type Item = NonNullable<ItemDetail["item"]>;

export function ItemPage({ ticket }: { readonly ticket: string }) {
  const reading = useRead("item", { ticket }, 2_000);
  return (
    <Page title={shortTicket(ticket)} kind="Item" reading={reading}>
      {(detail) => (
        <>
          <div class="card explanation">
            <State state={detail.state} />
            <div>
              {detail.reasons.map(({ code, text }) => (
                <p title={code}>{withLocalTimes(text, detail.readAtMs)}</p>
              ))}
            </div>
            {detail.item !== undefined &&
              detail.reasons.some(({ code }) => code === "KEY_HELD") && (
                <LiftHolds
                  demand={detail.item.demand}
                  fairnessKey={detail.item.fairnessKey ?? ""}
                  onEnd={reading.reload}
                />
              )}
            <ItemButtons items={detail.item === undefined ? [] : [detail]} onEnd={reading.reload} />
          </div>
          {detail.item === undefined ? (
            <Empty title="Its attempts and payloads are hidden">{detail.withheld}</Empty>
          ) : (
            <Details item={detail.item} nowMs={detail.readAtMs} />
          )}
          <p class="footnote">
            Ticket: <code class="command">{ticket}</code>
          </p>
        </>
      )}
    </Page>
  );
}

function Details({ item, nowMs }: { readonly item: Item; readonly nowMs: number }) {
  const [arePayloadsShown, setPayloadsShown] = useState(false);
  const { demand } = item;
  const keyLink = (key: string | undefined) =>
    key === undefined ? <None /> : <Link href={paths.items({ demand, key })}>{key}</Link>;
  const toggle = (
    <button type="button" onClick={() => setPayloadsShown(!arePayloadsShown)}>
      {arePayloadsShown ? "Hide" : "Show"} request and result
    </button>
  );
  return (
    <>
      <Facts
        of={[
          ["Demand", <Link href={paths.demand(demand)}>{demand}</Link>],
          ["Pod", item.pod],
          ["Added", <Time atMs={item.createdAtMs} nowMs={nowMs} />],
          ["Priority", item.priority],
          ["Idempotency key", keyLink(item.idempotencyKey)],
          ["Ordering key", keyLink(item.orderingKey)],
          ...(item.fairnessKey ? [["Fairness key", keyLink(item.fairnessKey)] as const] : []),
          ...(item.uniqueKey ? [["Unique key", keyLink(item.uniqueKey)] as const] : []),
        ]}
      />
      <Section title="Attempts" aside={<p class="footnote">{attemptsNote}</p>}>
        <Timeline {...item} />
      </Section>
      <Section title="Request and result" aside={toggle}>
        {arePayloadsShown ? (
          <Payloads key={item.state} ticket={item.ticket} />
        ) : (
          <p class="muted">They may contain personal data, so this page waits until you ask.</p>
        )}
      </Section>
    </>
  );
}

const attemptsNote =
  "The last 10, also from before it was tried again. Not those that were released.";

const endWords = { running: "Running for", done: "Done after", failed: "Failed after" } as const;

function Timeline({ attempts, createdAtMs, demand }: Item) {
  const entry = (attempt: Attempt, index: number) => {
    const { worker, startAtMs, durationMs, end, code, message, stack } = attempt;
    const before = attempts[index - 1];
    const sinceMs = before === undefined ? createdAtMs : before.startAtMs + before.durationMs;
    return (
      <li class={end}>
        <span class="clock">{formatClock(startAtMs)}</span>
        <div>
          <strong>
            {endWords[end]} {formatDuration(durationMs)}
          </strong>{" "}
          at <Link href={paths.items({ demand, worker })}>{worker}</Link>
          <span class="muted"> · began {formatDuration(startAtMs - sinceMs)} later</span>
          {(code !== undefined || message !== undefined) && (
            <p class="error">
              {code !== undefined && <Link href={paths.items({ demand, code })}>{code}</Link>}{" "}
              {message}
            </p>
          )}
          {stack !== undefined && (
            <details open class="stack">
              <summary>Stack trace</summary>
              <pre>{stack}</pre>
            </details>
          )}
        </div>
      </li>
    );
  };
  return (
    <ol class="card timeline">
      <li>
        <span class="clock">{formatClock(createdAtMs)}</span>
        <div>
          <strong>Added</strong>
        </div>
      </li>
      {attempts.map(entry)}
    </ol>
  );
}

function Payloads({ ticket }: { readonly ticket: string }) {
  const { value, failure } = useRead("payloads", { ticket });
  if (failure !== undefined) return <Banner failure={failure} />;
  if (value === undefined) return <p class="loading">Loading…</p>;
  const block = (title: string, text: string | undefined, absent: string) => (
    <div class="card prose">
      <h3>{title}</h3>
      {text === undefined ? <p class="muted">{absent}</p> : <pre>{text}</pre>}
    </div>
  );
  return (
    <div class="charts">
      {block("Request", value.request, "It was empty, or the queue has needed its memory.")}
      {block("Result", value.result, "It has no result.")}
    </div>
  );
}
