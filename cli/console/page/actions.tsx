/** Asks the user to confirm each change with its count, and then reports how many were changed. */
import { type ComponentChildren, createContext, type TargetedSubmitEvent } from "preact";
import { useContext, useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { ChangeResult, Changes } from "../api.ts";
import { takeFields, useAddress } from "./address.tsx";
import { change, type Result } from "./client.ts";
import { formatNumber } from "./format.ts";
import { Field } from "./layout.tsx";

export interface Action {
  readonly question: string;
  readonly consequence: string;
  /** The label of the button that confirms it. */
  readonly verb: string;
  /** It cannot be undone. */
  readonly isFinal: boolean;
  /** The dialog asks for one line of text, which `run` gets. */
  readonly inputLabel?: string;
  /** What the person must know first, because it has changed. */
  readonly warning?: string;
  /** It returns another action if the person has to be asked again. */
  readonly run: (
    onProgress: (changed: number) => void,
    text: string,
  ) => Promise<Result<ChangeResult> | Action>;
  readonly report: (changed: number) => string;
  /** Called when it has ended, also if it has failed. */
  readonly onEnd: () => void;
}

export interface Report {
  readonly text: string;
  readonly problems: readonly string[];
}

/** Opens the dialog of an action, or shows a report. Undefined if the console is read-only. */
const Show = createContext<((shown: Action | Report) => void) | undefined>(undefined);

/** A button that asks before it runs its action. A read-only console disables it. */
export function ActionButton(props: {
  /** A function reads its subject first. It returns a report if there is nothing to ask. */
  readonly action: Action | (() => Promise<Action | Report>);
  readonly label?: string;
  readonly children: ComponentChildren;
}) {
  const show = useContext(Show);
  const [isChecking, setChecking] = useState(false);
  const button = useRef<HTMLButtonElement>(null);
  const ask = async ({ action } = props): Promise<void> => {
    if (typeof action !== "function") return show?.(action);
    if (isChecking) return;
    const { href } = location;
    setChecking(true);
    const shown = await action();
    setChecking(false);
    // Otherwise the person has left the list that the count is of.
    if (button.current?.isConnected === true && href === location.href) show?.(shown);
  };
  return (
    <button
      ref={button}
      type="button"
      aria-label={props.label}
      disabled={show === undefined}
      title={show === undefined ? "The console was started with --read-only." : undefined}
      onClick={() => void ask()}
    >
      {isChecking ? "Checking…" : props.children}
    </button>
  );
}

export function SetPaused({ onEnd, ...body }: Changes["set-paused"] & Pick<Action, "onEnd">) {
  const verb = body.isPaused ? "Pause" : "Resume";
  const action = {
    question: `${verb} ${body.demand}?`,
    consequence: body.isPaused
      ? "Workers get no further jobs. Running jobs go on, and programs can still add jobs."
      : "Workers get its jobs again.",
    verb: `${verb} it`,
    isFinal: false,
    report: (changed: number) =>
      changed > 0 ? `${verb}d: ${body.demand}.` : "Nothing was changed.",
    run: () => change("set-paused", body),
    onEnd,
  };
  return <ActionButton action={action}>{verb}</ActionButton>;
}

/** Holds the dialog and the report for the buttons inside it. */
export function Actions(props: {
  readonly isReadOnly: boolean;
  readonly children: ComponentChildren;
}) {
  const [action, setAction] = useState<Action>();
  const [report, setReport] = useState<Report>();
  const [changed, setChanged] = useState<number>();
  const show = (shown: Action | Report): void =>
    "question" in shown ? setAction(shown) : setReport(shown);
  // A dialog must not stay over the page of somebody else.
  useLayoutEffect(() => setAction(undefined), [useAddress().href]);
  const run = async (confirmed: Action, text: string): Promise<void> => {
    const result = await confirmed.run(setChanged, text);
    const isAskedAgain = "question" in result;
    setChanged(undefined);
    setAction((shown) => (shown !== confirmed ? shown : isAskedAgain ? result : undefined));
    if (isAskedAgain) return result.onEnd();
    if (result.ok) {
      const { changed: count, summary = confirmed.report(count), problems } = result.value;
      setReport({ text: summary, problems });
    } else {
      const isUnknown = result.failure.kind === "unreachable";
      const title = isUnknown ? "It is not known how much was changed." : "Nothing was changed.";
      setReport({ text: title, problems: [result.failure.message] });
    }
    confirmed.onEnd();
  };
  return (
    <Show.Provider value={props.isReadOnly ? undefined : show}>
      {props.children}
      {report !== undefined && <Toast report={report} onClose={() => setReport(undefined)} />}
      {action !== undefined && (
        <Dialog
          action={action}
          changed={changed}
          onConfirm={run}
          onClose={() => setAction(undefined)}
        />
      )}
    </Show.Provider>
  );
}

function Dialog(props: {
  readonly action: Action;
  /** The count so far, if the change is a long one. */
  readonly changed: number | undefined;
  readonly onConfirm: (action: Action, text: string) => Promise<void>;
  readonly onClose: () => void;
}) {
  const { question, consequence, verb, isFinal, inputLabel, warning } = props.action;
  const dialog = useRef<HTMLDialogElement>(null);
  const [isRunning, setRunning] = useState(false);
  // An ordinary effect runs after the next paint, and an Escape before it would be lost.
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const confirm = (event: TargetedSubmitEvent<HTMLFormElement>): void => {
    const { text = "" } = takeFields(event);
    setRunning(true);
    void props.onConfirm(props.action, text).then(() => setRunning(false));
  };
  return (
    <dialog
      ref={dialog}
      aria-labelledby="question"
      onCancel={(event) => isRunning && event.preventDefault()}
      onClose={props.onClose}
    >
      <h2 id="question">{question}</h2>
      {warning !== undefined && (
        <p class="banner warn" role="alert">
          {warning}
        </p>
      )}
      <p>{consequence}</p>
      {isRunning && props.changed !== undefined && (
        <p aria-live="polite">
          {formatNumber(props.changed)} so far. It goes on if you close this page.
        </p>
      )}
      <form onSubmit={confirm}>
        {inputLabel !== undefined && (
          <Field label={inputLabel}>
            <input name="text" autocomplete="off" />
          </Field>
        )}
        <div class="buttons">
          <button type="button" disabled={isRunning} onClick={() => dialog.current?.close()}>
            Go back
          </button>
          <button type="submit" class={isFinal ? "danger" : "primary"} disabled={isRunning}>
            {isRunning ? "Working…" : verb}
          </button>
        </div>
      </form>
    </dialog>
  );
}

function Toast({ report, onClose }: { readonly report: Report; readonly onClose: () => void }) {
  const toast = useRef<HTMLDivElement>(null);
  // The button that had the focus may have gone with its jobs.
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
