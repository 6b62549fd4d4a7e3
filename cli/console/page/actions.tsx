/** Every change asks first and names its count. Afterwards it reports how many it has made. */
import { type ComponentChildren, createContext } from "preact";
import { useContext, useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { ChangeResult, Changes, FailureGroup, ItemAction, ItemRow } from "../api.ts";
import { change, type Result } from "./client.ts";
import { countOf, formatNumber } from "./format.ts";

export interface Action {
  readonly question: string;
  readonly consequence: string;
  /** The label of the button that confirms it. */
  readonly verb: string;
  /** It cannot be undone. */
  readonly isFinal: boolean;
  readonly run: () => Promise<Result<ChangeResult>>;
  readonly report: (changed: number) => string;
  /** Called when it has ended, also if it has failed. */
  readonly onEnd: () => void;
}

/** Undefined if the console is read-only. */
const Ask = createContext<((action: Action) => void) | undefined>(undefined);

const itemWording = {
  redrive: {
    question: (items: string) => `Try ${items} again?`,
    consequence: "Each keeps its ticket, and gets all its attempts again.",
    past: "Queued again:",
  },
  run: {
    question: (items: string) => `Run ${items} now?`,
    consequence: "Each stops waiting, and keeps the attempts that it has left.",
    past: "No longer delayed:",
  },
  cancel: {
    question: (items: string) => `Cancel ${items}?`,
    consequence: "A worker that runs one is told to stop. This cannot be undone.",
    past: "Cancelled:",
  },
  discard: {
    question: (items: string) => `Discard ${items}?`,
    consequence: "Requests and outcomes are deleted. This cannot be undone.",
    past: "Discarded:",
  },
} as const;

/** The texts of an action on `count` items. @param which Such as " with the code X". */
export function describeItemAction(action: keyof typeof itemWording, count: number, which = "") {
  const { question, consequence, past } = itemWording[action];
  const items = countOf(count, "item");
  const isFinal = action === "cancel" || action === "discard";
  return {
    question: question(items + which),
    consequence,
    verb: question(items).slice(0, -1),
    isFinal,
    report: (changed: number) => `${past} ${formatNumber(changed)} of ${items}.`,
  };
}

/** A button that asks before it runs its action. A read-only console disables it. */
export function ActionButton(props: {
  readonly action: Action;
  readonly label?: string;
  readonly children: ComponentChildren;
}) {
  const ask = useContext(Ask);
  return (
    <button
      type="button"
      aria-label={props.label}
      disabled={ask === undefined}
      title={ask === undefined ? "The console was started with --read-only." : undefined}
      onClick={() => ask?.(props.action)}
    >
      {props.children}
    </button>
  );
}

/** A button that runs the items of a Demand that wait for a retry, or those with one code. */
export function RunRetries(
  props: Changes["run-retries"] & Pick<FailureGroup, "title" | "count"> & Pick<Action, "onEnd">,
) {
  const { demand, code, title = code, count, onEnd } = props;
  const action = {
    ...describeItemAction(
      "run",
      count,
      code === undefined ? ` of ${demand}` : ` with the error “${title}”`,
    ),
    consequence: "They stop waiting for their retry, and so do those that have just failed.",
    report: (changed: number) => `${itemWording.run.past} ${countOf(changed, "item")}.`,
    run: () => change("run-retries", { demand, code }),
    onEnd,
  };
  return (
    <ActionButton action={action} label={`Run these now: ${title ?? demand}`}>
      Run these now
    </ActionButton>
  );
}

export function LiftHolds({
  onEnd,
  ...body
}: Changes["lift-holds"] & { readonly onEnd: () => void }) {
  const verb = body.fairnessKey === undefined ? "Lift all holds" : "Lift the hold";
  const action = {
    question: `${verb} of ${body.fairnessKey === undefined ? body.demand : "this fairness key"}?`,
    consequence: "Held items start at once. A worker may hold their key again.",
    verb,
    isFinal: false,
    report: (changed: number) => `Lifted: ${countOf(changed, "hold")}.`,
    run: () => change("lift-holds", body),
    onEnd,
  };
  return <ActionButton action={action}>{verb}</ActionButton>;
}

/** The buttons for what can be done to these items. Each counts the items that it would change. */
export function ItemButtons(props: {
  readonly items: readonly Pick<ItemRow, "ticket" | "state" | "waitsForRetry">[];
  readonly onEnd: () => void;
}) {
  const { items, onEnd } = props;
  const inStates = (...states: string[]) => items.filter((it) => states.includes(it.state));
  const button = (kind: keyof typeof itemWording, chosen: typeof items) => {
    const tickets = chosen.map((it) => it.ticket);
    if (tickets.length === 0) return null;
    const action: ItemAction = kind === "run" ? "redrive" : kind;
    const run = () => change("change-items", { action, tickets });
    const texts = describeItemAction(kind, tickets.length);
    return <ActionButton action={{ ...texts, run, onEnd }}>{texts.verb}</ActionButton>;
  };
  // A producer's delay is cut only for one item at a time.
  const delayed = inStates("delayed").filter((it) => it.waitsForRetry || items.length === 1);
  return (
    <div class="buttons">
      {button("run", delayed)}
      {button("redrive", inStates("dead"))}
      {button("discard", inStates("dead"))}
      {button("cancel", inStates("ready", "delayed", "leased"))}
    </div>
  );
}

interface Report {
  readonly text: string;
  readonly problems: readonly string[];
}

/** Holds the dialog and the report for the buttons inside it. */
export function Actions(props: {
  readonly isReadOnly: boolean;
  readonly children: ComponentChildren;
}) {
  const [action, setAction] = useState<Action>();
  const [report, setReport] = useState<Report>();
  const run = async (confirmed: Action): Promise<void> => {
    const result = await confirmed.run();
    setAction(undefined);
    if (result.ok) {
      setReport({ text: confirmed.report(result.value.changed), problems: result.value.problems });
    } else {
      const isUnknown = result.failure.kind === "unreachable";
      const text = isUnknown ? "It is not known how much was changed." : "Nothing was changed.";
      setReport({ text, problems: [result.failure.message] });
    }
    confirmed.onEnd();
  };
  return (
    <Ask.Provider value={props.isReadOnly ? undefined : setAction}>
      {props.children}
      {report !== undefined && <Toast report={report} onClose={() => setReport(undefined)} />}
      {action !== undefined && (
        <Dialog action={action} onConfirm={run} onClose={() => setAction(undefined)} />
      )}
    </Ask.Provider>
  );
}

function Dialog(props: {
  readonly action: Action;
  readonly onConfirm: (action: Action) => Promise<void>;
  readonly onClose: () => void;
}) {
  const { question, consequence, verb, isFinal } = props.action;
  const dialog = useRef<HTMLDialogElement>(null);
  const [isRunning, setRunning] = useState(false);
  // An ordinary effect runs after the next paint, and an Escape before it would be lost.
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const confirm = (): void => {
    setRunning(true);
    void props.onConfirm(props.action);
  };
  return (
    <dialog ref={dialog} aria-labelledby="question" onClose={props.onClose}>
      <h2 id="question">{question}</h2>
      <p>{consequence}</p>
      <div class="buttons">
        <button type="button" disabled={isRunning} onClick={() => dialog.current?.close()}>
          Go back
        </button>
        <button
          type="button"
          class={isFinal ? "danger" : "primary"}
          disabled={isRunning}
          onClick={confirm}
        >
          {isRunning ? "Working…" : verb}
        </button>
      </div>
    </dialog>
  );
}

function Toast({ report, onClose }: { readonly report: Report; readonly onClose: () => void }) {
  const toast = useRef<HTMLDivElement>(null);
  // The button that had the focus may have gone with its items.
  useEffect(() => toast.current?.focus(), [report]);
  const tone = report.problems.length === 0 ? "good" : "warn";
  return (
    <div ref={toast} class={`banner toast ${tone}`} role="status" tabIndex={-1}>
      <div>
        <strong>{report.text}</strong>
        {report.problems.map((problem) => (
          <p>{problem}</p>
        ))}
      </div>
      <button type="button" onClick={onClose}>
        Close
      </button>
    </div>
  );
}
