/** The steps of an item, and a batch as a bar with its counts. */
import type { ComponentChildren } from "preact";
import type { BatchView, CheckpointView, StepView } from "../api.ts";
import { Link, paths } from "./address.tsx";
import { countOf, formatNumber, withLocalTimes } from "./format.ts";
import { ChangeMatching } from "./item-actions.tsx";
import { Empty, Section } from "./layout.tsx";

const batchStates = {
  adding: { tone: "leased", text: "Adding items" },
  running: { tone: "leased", text: "All added" },
  ended: { tone: "done", text: "Ended" },
  cancelled: { tone: "cancelled", text: "Cancelled" },
  unknown: { tone: "delayed", text: "Unknown" },
} as const;

/** An open item has one of three states, so its link has none. */
const parts = [
  { field: "done", label: "Done", colour: "green", state: "done" },
  { field: "dead", label: "Dead", colour: "red", state: "dead" },
  { field: "expired", label: "Expired", colour: "amber", state: "expired" },
  { field: "cancelled", label: "Cancelled", colour: "violet", state: "cancelled" },
  { field: "open", label: "Open", colour: "grey", state: undefined },
] as const;

/** Whether a cancel could still change it. */
export function mayBeOpen({ state, counts }: BatchView): boolean {
  return state !== "ended" && (state !== "cancelled" || counts?.open !== 0);
}

export function Batch(props: {
  readonly of: BatchView;
  readonly name: string;
  readonly children?: ComponentChildren;
}) {
  const { demand, id: batch, state, counts, problem } = props.of;
  const { tone, text } = batchStates[state];
  const shown = parts.flatMap((it) =>
    counts?.[it.field] ? { ...it, count: counts[it.field] } : [],
  );
  return (
    <div class="batch">
      <div class="toolbar">
        <p>
          <strong>{props.name}</strong> <span class="muted">· a batch of</span>{" "}
          <Link href={paths.items({ demand, batch })}>
            {counts === undefined ? "items" : countOf(counts.added, "item")} in {demand}
          </Link>
        </p>
        <span class={`badge ${tone}`}>{text}</span>
        {props.children}
      </div>
      {problem !== undefined && <p class="muted">{problem}</p>}
      {shown.length > 0 && (
        <>
          <div class="bar" aria-hidden="true">
            {shown.map(({ colour, count }) => (
              <span class={colour} style={{ flexGrow: count }} />
            ))}
          </div>
          <ul class="legend">
            {shown.map(({ label, colour, state, count }) => (
              <li class={colour}>
                <Link href={paths.items({ demand, batch, state })}>
                  {label} <span>{formatNumber(count)}</span>
                </Link>
              </li>
            ))}
          </ul>
        </>
      )}
    </div>
  );
}

export function Steps(props: {
  readonly of: CheckpointView;
  readonly nowMs: number;
  readonly onChange: () => void;
}) {
  const { steps, sizeBytes, hasCursor, problem } = props.of;
  const size = `a checkpoint of ${countOf(sizeBytes, "byte")}`;
  if (steps === undefined) {
    return (
      <Section title="Steps">
        <Empty title={`It has ${size}`}>
          {problem ??
            "Its worker has saved it in a form of its own, which the console cannot read."}
        </Empty>
      </Section>
    );
  }
  const note = `They are saved in ${size}.`;
  return (
    <Section title="Steps" aside={<p class="footnote">{note}</p>}>
      <ol class="card timeline">
        {steps.map((step) => (
          <Step key={step.name} step={step} nowMs={props.nowMs} onChange={props.onChange} />
        ))}
        {(hasCursor || steps.length === 0) && (
          <li>
            <div class="muted">
              {hasCursor ? "It has saved a cursor." : "It has saved no step."}
            </div>
          </li>
        )}
      </ol>
    </Section>
  );
}

function Step(props: {
  readonly step: StepView;
  readonly nowMs: number;
  readonly onChange: () => void;
}) {
  const { step, nowMs, onChange } = props;
  const title = (text: string) => (
    <>
      <strong>{step.name}</strong> <span class="muted">· {text}</span>
    </>
  );
  const entry = (isOpen: boolean, content: ComponentChildren) => (
    <li class={isOpen ? "running" : "done"}>
      <div>{content}</div>
    </li>
  );
  if (step.type === "step") return entry(false, title("done"));
  if (step.type === "sleep") {
    const isOpen = step.untilAtMs > nowMs;
    const until = withLocalTimes(new Date(step.untilAtMs).toISOString(), nowMs);
    return entry(isOpen, title(`${isOpen ? "sleeps" : "slept"} until ${until}`));
  }
  const filter = { demand: step.demand, batch: step.id };
  return entry(
    mayBeOpen(step),
    <Batch of={step} name={step.name}>
      {mayBeOpen(step) && <ChangeMatching action="cancel" filter={filter} onEnd={onChange} />}
    </Batch>,
  );
}
