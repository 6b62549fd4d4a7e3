/** Items that died lately, and those of which nothing is left: what status tells of them. */
import { formatSeconds } from "../../../runtime/pure/duration-format.ts";
import type { Outcome } from "./item.ts";
import type { ItemStore } from "./item-store.ts";
import { oneLine } from "./one-line.ts";
import { isTold } from "./past-trouble.ts";
import type { LastDead } from "./snapshot.ts";

/** Characters of an application's code that are told. */
const maxCodeLength = 64;

/** The item that died last; undefined when none did lately, or none of them is dead any more. */
export function lastDeadOf(store: ItemStore, nowMs: number): LastDead | undefined {
  const last = store.lastDead();
  if (last === undefined || !isTold(last.atMs, nowMs)) return undefined;
  const { ticket, outcome } = last.item;
  return { ticket, code: oneLine(codeOf(outcome), maxCodeLength), ageMs: nowMs - last.atMs };
}

/** @returns a clause and the next step; undefined when no dead item was dropped lately. */
export function deadDroppedText(store: ItemStore, nowMs: number): string | undefined {
  const { deadOverflowAtMs } = store;
  if (!isTold(deadOverflowAtMs, nowMs)) return undefined;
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
