/** Checks histories with Porcupine. It needs Go. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import type { Operation } from "./history.ts";

/** `Unknown`: the search took more than a minute. */
export type CheckResult = "Ok" | "Illegal" | "Unknown";

/** @param histories without expiry and tags. @returns one result for each. */
export function checkWithPorcupine(histories: readonly (readonly Operation[])[]): CheckResult[] {
  const output = execFileSync("go", ["run", "."], {
    cwd: join(import.meta.dirname, "check"),
    env: { ...process.env, CGO_ENABLED: "0", GOFLAGS: "-mod=readonly", GOTOOLCHAIN: "auto" },
    input: histories.map((history) => JSON.stringify(history)).join("\n"),
    encoding: "utf8",
  });
  return output.trimEnd().split("\n") as CheckResult[];
}
