import { formatSeconds } from "../../../runtime/pure/duration-format.ts";
import type { Outcome } from "./item.ts";
import type { ItemStore } from "./item-store.ts";
import { oneLine } from "./one-line.ts";
import { isRecent } from "./recent-errors.ts";
import type { LastDead } from "./snapshot.ts";

/** Status shows at most this many characters of an application's error code. */
const maxCodeLength = 64;

/** The most recent dead item. Undefined if no item that is still dead has died recently. */
export function lastDeadOf(store: ItemStore, nowMs: number): LastDead | undefined {
  const last = store.lastDead();
  if (last === undefined || !isRecent(last.atMs, nowMs)) return undefined;
  const { ticket, outcome } = last.item;
  return { ticket, code: oneLine(codeOf(outcome), maxCodeLength), ageMs: nowMs - last.atMs };
}

/** @returns a clause and advice for status, or undefined if no dead item was dropped recently. */
export function formatDeadDropped(store: ItemStore, nowMs: number): string | undefined {
  const { deadOverflowAtMs } = store;
  if (!isRecent(deadOverflowAtMs, nowMs)) return undefined;
  return (
    `the last one ${formatSeconds(nowMs - deadOverflowAtMs)} ago. Their work is lost. ` +
    "Redrive dead items sooner, or raise deadLetter.maxItems of the Demand. If the items are " +
    "large, raise the annotation spillway.dev/memory-limit"
  );
}

function codeOf(outcome: Outcome | undefined): string {
  if (outcome?.kind === "error") return outcome.error.code;
  return outcome?.kind === "system" ? outcome.system.code : "";
}
