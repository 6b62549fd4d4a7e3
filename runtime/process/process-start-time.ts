import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

/** The start time of every process on a system that does not tell it. */
export const unknownStartTime = "unknown";

/**
 * The start time of a process. Together with the pid it identifies the process, even if pids are
 * reused. Source: proc(5), field 22 of /proc/PID/stat; on other systems `ps -o lstart=`.
 * @returns an opaque string that is constant for one process, or undefined if there is no such
 *   process.
 */
export function processStartTime(pid: number): string | undefined {
  try {
    return process.platform === "linux" ? fromProc(pid) : fromPs(pid);
  } catch {
    return exists(pid) ? unknownStartTime : undefined;
  }
}

function fromProc(pid: number): string | undefined {
  const stat = readFileSync(`/proc/${String(pid)}/stat`, "utf8");
  // The second field, the name, may contain spaces and parentheses, so count from the last ")".
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [state] = fields;
  return state === "Z" || state === "X" ? undefined : fields[19];
}

function fromPs(pid: number): string {
  // Processes compare their results, so the caller's language and time zone must not show.
  const options = { env: { TZ: "UTC" }, stdio: "pipe", encoding: "utf8" } as const;
  return execFileSync("ps", ["-o", "lstart=", "-p", String(pid)], options).trim();
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
