/**
 * Without an operator, nobody would know how many items a crash has lost. So the sidecar writes the
 * counts to a file, which `spillway up` reads after the process has ended.
 */
import { renameSync, writeFileSync } from "node:fs";
import type { Logger, Timers } from "../../runtime/index.ts";
import type { RunningNode } from "../node/index.ts";

/** The file is at most this far out of date. It is only written when a count has changed. */
const periodMs = 250;

/** @returns a function that writes the file one last time and stops updating it. */
export function maintainUnsavedFile(
  path: string,
  node: Pick<RunningNode, "unsavedItems">,
  { timers, logger }: { readonly timers: Timers; readonly logger: Logger },
): () => void {
  let written = "{}";
  const write = (): void => {
    const text = JSON.stringify(Object.fromEntries(node.unsavedItems()));
    if (text === written) return;
    written = text;
    try {
      writeFileSync(`${path}.new`, text, { mode: 0o600 });
      renameSync(`${path}.new`, path);
    } catch (err) {
      logger.debug({ err }, "cannot note how many items a crash would lose");
    }
  };
  const tick = (): void => {
    write();
    cancel = timers.after(periodMs, tick);
  };
  let cancel = timers.after(periodMs, tick);
  return () => {
    cancel();
    write();
  };
}
