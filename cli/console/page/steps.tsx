/** The steps of a job, and a batch as a bar with its counts. */
import type { ComponentChildren } from "preact";
import type { BatchView, CheckpointView, JobDetail, StepView } from "../api.ts";
import { Link, paths } from "./address.tsx";
import { countOf, formatDuration, formatNumber } from "./format.ts";
import { formatLocalTime } from "./text/dates.ts";
import { exactName } from "./text/exact-name.ts";
import { ChangeMatching } from "./job-actions.tsx";
import { Empty, Section } from "./layout.tsx";

const batchStates = {
  adding: { tone: "running", text: "Adding jobs" },
  running: { tone: "running", text: "All added" },
  ended: { tone: "done", text: "Ended" },
  cancelled: { tone: "cancelled", text: "Cancelled" },
  unknown: { tone: "delayed", text: "Unknown" },
} as const;

/** An open job has one of three states, so its link has none. */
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
          <strong dir="auto">{exactName(props.name)}</strong>{" "}
          <span class="muted">· a batch of</span>{" "}
          <Link href={paths.jobs({ demand, batch })}>
            {counts === undefined ? "jobs" : countOf(counts.added, "job")} in {demand}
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
                <Link href={paths.jobs({ demand, batch, state })}>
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

const noCheckpoint: CheckpointView = { sizeBytes: 0, steps: [], hasCursor: false };

export function Steps(props: {
  /** A job has no checkpoint until its first step has ended. */
  readonly of: CheckpointView | undefined;
  readonly unsaved: JobDetail["unsavedStep"];
  readonly nowMs: number;
  readonly onChange: () => void;
}) {
  const { of: checkpoint = noCheckpoint, unsaved } = props;
  const { steps, sizeBytes, hasCursor, problem } = checkpoint;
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
  const note = sizeBytes === 0 ? "None is saved yet." : `They are saved in ${size}.`;
  return (
    <Section title="Steps" aside={<p class="footnote">{note}</p>}>
      <ol class="card timeline">
        {steps.map((step) => (
          <Step key={step.name} step={step} nowMs={props.nowMs} onChange={props.onChange} />
        ))}
        {unsaved !== undefined && (
          <li class={unsaved.isRunning ? "running" : "failed"}>
            <div>
              <Title
                name={unsaved.name}
                text={unsaved.isRunning ? "running" : "failed in the last attempt"}
              />
            </div>
          </li>
        )}
        {(hasCursor || (steps.length === 0 && unsaved === undefined)) && (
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

/** `dir` isolates a name, so that one in a right-to-left script does not reorder its line. */
function Title({ name, text }: { readonly name: string; readonly text: string }) {
  return (
    <>
      <strong dir="auto">{exactName(name)}</strong> <span class="muted">· {text}</span>
    </>
  );
}

function Step(props: {
  readonly step: StepView;
  readonly nowMs: number;
  readonly onChange: () => void;
}) {
  const { step, nowMs, onChange } = props;
  const { name, failure } = step;
  const title = (text: string) => <Title name={name} text={text} />;
  const entry = (isOpen: boolean, content: ComponentChildren) => (
    <li class={failure ? "failed" : isOpen ? "running" : "done"}>
      <div>
        {content}
        {failure !== undefined && (
          <p class="error">
            {failure.code} {failure.message}
          </p>
        )}
      </div>
    </li>
  );
  if (step.type === "step") {
    const after = step.durationMs === undefined ? "" : ` after ${formatDuration(step.durationMs)}`;
    if (failure === undefined) return entry(false, title(`done${after}`));
    const sequel = failure.isFollowed ? ", and the job went on" : "";
    return entry(false, title(`failed${after}${sequel}`));
  }
  if (step.type === "sleep") {
    const isOpen = step.untilAtMs > nowMs;
    const until = formatLocalTime(step.untilAtMs, nowMs);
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
