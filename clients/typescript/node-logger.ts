/** The log of a node that runs inside a program. */
import type { RootLogger } from "../../runtime/index.ts";
import type { SdkLogger } from "./config.ts";
import type { WarningListener } from "./warning.ts";

/** @param logger The program's logger. Without one, only errors are reported, as warnings. */
export async function nodeLogger(
  logger: SdkLogger | undefined,
  warn: WarningListener,
): Promise<RootLogger> {
  const { createLogger } = await import("../../runtime/index.ts");
  return logger === undefined
    ? createLogger({ level: "error", destination: { write: logToWarning(warn) } })
    : createLogger({ level: "debug", destination: { write: logTo(logger) } });
}

/** Turns the node's error logs into warnings, because the SDK has no log. */
function logToWarning(warn: WarningListener): (line: string) => void {
  return (line) => {
    const { message, fields } = parseLine(line);
    const reason = typeof fields["reason"] === "string" ? `: ${fields["reason"]}` : "";
    warn({ code: "NODE", message: message + reason, cause: fields });
  };
}

function logTo(logger: SdkLogger): (line: string) => void {
  return (line) => {
    const { level, message, fields } = parseLine(line);
    const known = (["debug", "info", "warn"] as const).find((it) => it === level);
    logger[known ?? "error"](fields, message);
  };
}

/** Leaves out the fields that every logger adds itself. */
function parseLine(line: string) {
  const entry: unknown = JSON.parse(line);
  const all: Readonly<Record<string, unknown>> = typeof entry === "object" ? { ...entry } : {};
  const { level, msg, time: _time, pid: _pid, ...fields } = all;
  return { level, message: String(msg), fields };
}
