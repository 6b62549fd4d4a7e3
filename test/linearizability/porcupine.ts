/** Has Porcupine judge histories. It needs Go. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import type { Operation } from "./history.ts";

/** `Unknown`: the search took more than a minute. */
export type Verdict = "Ok" | "Illegal" | "Unknown";

/** @param histories without expiry and tags. @returns one verdict for each. */
export function askPorcupine(histories: readonly (readonly Operation[])[]): Verdict[] {
  const output = execFileSync("go", ["run", "."], {
    cwd: join(import.meta.dirname, "check"),
    env: { ...process.env, CGO_ENABLED: "0", GOFLAGS: "-mod=readonly", GOTOOLCHAIN: "auto" },
    input: histories.map((history) => JSON.stringify(history)).join("\n"),
    encoding: "utf8",
  });
  return output.trimEnd().split("\n") as Verdict[];
}
