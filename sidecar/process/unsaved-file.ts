/**
 * Without an operator, nobody would know how many items a crash has lost. So the sidecar keeps the
 * numbers in a file, which `spillway up` reads when the process has ended.
 */
import { renameSync, writeFileSync } from "node:fs";
import type { Logger, Timers } from "../../runtime/index.ts";
import type { RunningNode } from "../node/index.ts";

/** The file is this old at most. It is written only when a number has changed. */
const periodMs = 250;

/** @returns what writes the file for the last time, and stops. */
export function keepUnsavedFile(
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
