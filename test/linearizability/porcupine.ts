/** Checks histories with Porcupine. It needs Go. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Operation } from "./history.ts";

/** `Unknown`: the search took more than a minute. */
export type CheckResult = "Ok" | "Illegal" | "Unknown";

/** @param histories without expiry and `revoke`. @returns one result for each. */
export async function checkWithPorcupine(
  histories: readonly (readonly Operation[])[],
): Promise<CheckResult[]> {
  const checked = promisify(execFile)("go", ["run", "."], {
    cwd: join(import.meta.dirname, "check"),
    env: { ...process.env, CGO_ENABLED: "0", GOFLAGS: "-mod=readonly", GOTOOLCHAIN: "auto" },
  });
  // If Go ends early, its own error says why.
  checked.child.stdin?.on("error", () => undefined);
  checked.child.stdin?.end(histories.map((history) => JSON.stringify(history)).join("\n"));
  return (await checked).stdout.trimEnd().split("\n") as CheckResult[];
}
