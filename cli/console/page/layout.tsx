/** The parts that all pages are made of. */
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Coverage, Failure } from "../api.ts";
import type { Reading } from "./client.ts";
import { countOf, formatRelative } from "./format.ts";

interface PageProps<T> {
  readonly title: string;
  /** The kind of object that the title names, such as "Demand". */
  readonly kind?: ComponentChildren;
  readonly reading: Reading<T>;
  /** The buttons beside the title. */
  readonly actions?: ComponentChildren;
  /** It stays when the reading changes, and so keeps the focus. */
  readonly controls?: ComponentChildren;
  readonly children: (value: T) => ComponentChildren;
}

/** A page with its heading, the age of its numbers, and the pods that are missing from them. */
export function Page<T extends Coverage>(props: PageProps<T>) {
  const { title, kind, reading, actions, controls, children } = props;
  useEffect(() => {
    document.title = `${title} · Spillway`;
  }, [title]);
  return (
    <>
      <div class="page-head">
        <div>
          {kind !== undefined && <p class="kind">{kind}</p>}
          <h1 class={title.length > 64 ? "long" : undefined}>{title}</h1>
        </div>
        <div class="toolbar">
          {reading.value !== undefined && <Age atMs={reading.value.readAtMs} />}
          {actions}
        </div>
      </div>
      {controls}
      <Loaded reading={reading}>{children}</Loaded>
    </>
  );
}

/** Shows the value of a reading. If it is old or incomplete, a banner says so. */
export function Loaded<T extends Coverage>(props: Pick<PageProps<T>, "reading" | "children">) {
  const { value, failure } = props.reading;
  return (
    <>
      {failure !== undefined && <Banner failure={failure} isStale={value !== undefined} />}
      {value !== undefined && value.silent.length > 0 && <Silent silent={value.silent} />}
      {value !== undefined && props.children(value)}
      {value === undefined && failure === undefined && <p class="loading">Loading…</p>}
    </>
  );
}

function Age({ atMs }: { readonly atMs: number }) {
  const [, setTicks] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTicks((ticks) => ticks + 1), 1_000);
    return () => clearInterval(timer);
  }, []);
  return <p class="age">Updated {formatRelative(atMs, Date.now())}</p>;
}

const failureTitles: Readonly<Record<Failure["kind"], string>> = {
  unauthorized: "This page has no valid token.",
  forbidden: "You lack a right.",
  unreachable: "No connection.",
  "not-found": "Not found.",
  invalid: "That was refused.",
};

export function Banner(props: { readonly failure: Failure; readonly isStale?: boolean }) {
  const { kind, message } = props.failure;
  return (
    <p class="banner bad" role="alert">
      <strong>{failureTitles[kind]}</strong> {message}
      {kind === "unreachable" && " The page keeps trying."}
      {props.isStale === true && " What you see below is from before."}
    </p>
  );
}

function Silent({ silent }: Pick<Coverage, "silent">) {
  const names = silent.slice(0, 5).map(({ pod }) => pod);
  const more = silent.length > names.length ? ` and ${silent.length - names.length} more` : "";
  return (
    <details class="banner warn">
      <summary>
        <strong>{countOf(silent.length, "pod")} did not answer:</strong> {names.join(", ")}
        {more}. What {silent.length === 1 ? "it has" : "they have"} is old or missing below.
      </summary>
      <ul>
        {silent.map(({ pod, reason }) => (
          <li key={pod}>
            {pod}: {reason}
          </li>
        ))}
      </ul>
    </details>
  );
}

export function Section(props: {
  readonly title: string;
  readonly aside?: ComponentChildren;
  readonly children: ComponentChildren;
}) {
  return (
    <section>
      <div class="section-head">
        <h2>{props.title}</h2>
        {props.aside}
      </div>
      {props.children}
    </section>
  );
}

export function Empty(props: { readonly title: string; readonly children: ComponentChildren }) {
  return (
    <div class="card empty">
      <strong>{props.title}</strong>
      <p>{props.children}</p>
    </div>
  );
}

/** The text of an empty list. It claims nothing while a part of the list is missing. */
export function NoneFound(props: Parameters<typeof Empty>[0] & { readonly isPartial: boolean }) {
  if (!props.isPartial) return <Empty {...props} />;
  return <Empty title="Unknown">The console cannot know, because a pod has not responded.</Empty>;
}

/** A row of labelled values. */
export function Facts(props: {
  readonly of: readonly (readonly [label: string, value: ComponentChildren])[];
  readonly isLarge?: boolean;
}) {
  return (
    <dl class={props.isLarge === true ? "card facts large" : "card facts"}>
      {props.of.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Field(props: { readonly label: string; readonly children: ComponentChildren }) {
  return (
    <label class="field">
      <span>{props.label}</span>
      {props.children}
    </label>
  );
}
