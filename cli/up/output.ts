/**
 * The output of `up`: each line of a program or sidecar with its name as a prefix, and `up`'s own
 * messages. The format is text (with colours on a terminal) or one JSON object per line. Text omits
 * sidecar logs below the level `warn`, which would bury the programs' lines.
 *
 * The JSON objects are:
 * - {time, name, stream, line} for a line of text
 * - {time, name, stream, record} for a line that is JSON itself
 * - {time, name: "spillway", level, message} for `up`'s own messages
 * - {time, name, ready} when everything runs
 */
import { isRecord } from "../../runtime/pure/unknown-value.ts";
import { styleText } from "node:util";

export interface LineSource {
  /** `web-0`, or `web-0.sidecar`. */
  readonly name: string;
  readonly stream: "stdout" | "stderr";
}

export type EventLevel = "info" | "warn" | "error";

/** The summary that is printed once everything runs. */
export interface ReadySummary {
  readonly programs: readonly {
    readonly name: string;
    /** `http://127.0.0.1:8080`; absent for programs without a port. */
    readonly url?: string;
    readonly socketPath: string;
    /** Only for an app without a command: the variables with which the user starts it. */
    readonly variables?: Readonly<Record<string, string>> | undefined;
    /** The URL of its Redis listener, or the socket if that has no port. */
    readonly redis?: string;
    /** The URL of its SQS listener. */
    readonly sqs?: string;
    /** The startup step that the program has not completed yet, as a clause. */
    readonly waitsFor?: string;
  }[];
  /** The address of the console, with its token. Only with `--console`. */
  readonly consoleUrl?: string;
  /** The address of the database that `up` has started. */
  readonly databaseUrl?: string;
  /** The file that lists where the sidecars serve their metrics. */
  readonly metricTargets: string;
  /** The persistent folder, and whether a `name` in apps.yaml makes it independent of the path. */
  readonly state?: { readonly path: string; readonly isNamed: boolean };
  readonly notes: readonly string[];
  /** Suggested next steps, the best first: a page to open, and commands. */
  readonly commands: readonly string[];
}

export interface Output {
  /** Announces the names of all sources, so that their lines can be aligned. */
  names(names: readonly string[]): void;
  line(source: LineSource, text: string): void;
  event(level: EventLevel, message: string): void;
  ready(summary: ReadySummary): void;
}

export interface OutputOptions {
  /** Text for people, or one JSON object per line. */
  readonly form: "text" | "json";
  /** Colours the names in text output. */
  readonly colour: boolean;
  /** Receives whole lines, including the newline. */
  readonly write: (text: string) => void;
  /** The wall clock. */
  readonly nowEpochMs: () => number;
}

export function createOutput(options: OutputOptions): Output {
  return options.form === "json" ? jsonOutput(options) : textOutput(options);
}

function jsonOutput({ write, nowEpochMs }: OutputOptions): Output {
  const emit = (fields: Readonly<Record<string, unknown>>): void =>
    write(`${JSON.stringify({ time: new Date(nowEpochMs()).toISOString(), ...fields })}\n`);
  return {
    names: () => {},
    line: ({ name, stream }, text) => {
      const record = jsonObject(text);
      emit(record === undefined ? { name, stream, line: text } : { name, stream, record });
    },
    event: (level, message) => emit({ name: ownName, level, message }),
    ready: (summary) => emit({ name: ownName, ready: summary }),
  };
}

const ownName = "spillway";

/** Distinct on light and dark backgrounds. Assigned in order of appearance. */
const colours = ["cyan", "magenta", "green", "yellow", "blue"] as const;
const levelColours = { info: "gray", warn: "yellow", error: "red" } as const;
type Colour = (typeof colours)[number] | (typeof levelColours)[EventLevel] | "bold";

function textOutput({ write, colour }: OutputOptions): Output {
  const assigned = new Map<string, Colour>();
  let width = ownName.length;
  const paint = (style: Colour, text: string): string =>
    colour ? styleText(style, text, { validateStream: false }) : text;
  const colourOf = (name: string): Colour => {
    // A sidecar has the colour of its program.
    const program = name.replace(sidecarSuffix, "");
    const known = assigned.get(program) ?? colours[assigned.size % colours.length] ?? "cyan";
    assigned.set(program, known);
    return known;
  };
  const prefixed = (style: Colour, name: string, text: string): void => {
    write(`${paint(style, `${name.padEnd(width)} │`)} ${text}\n`);
  };
  return {
    names: (names) => {
      // Sidecars rarely print anything, so their longer names do not widen the column.
      const usual = names.filter((name) => !sidecarSuffix.test(name));
      width = Math.max(width, ...usual.map((name) => name.length));
    },
    line: ({ name }, text) => {
      if (!isRoutineSidecarLog(name, text)) prefixed(colourOf(name), name, formatLogLine(text));
    },
    event: (level, message) =>
      prefixed(levelColours[level], ownName, level === "info" ? message : `${level}: ${message}`),
    ready: (summary) => write(`\n${formatReady(summary, (text) => paint("bold", text))}\n`),
  };
}

function formatReady(summary: ReadySummary, strong: (text: string) => string): string {
  const width = Math.max(...summary.programs.map(({ name }) => name.length), 0);
  const urlWidth = Math.max(...summary.programs.map(({ url }) => url?.length ?? 0), 1);
  const rows = summary.programs.map(({ name, url, socketPath, redis, sqs, waitsFor }) => {
    const addresses = [socketPath, redis, sqs && `SQS ${sqs}`].filter(Boolean).join("  ");
    const late = waitsFor === undefined ? "" : `  (${waitsFor})`;
    return `  ${strong(name.padEnd(width))}  ${(url ?? "-").padEnd(urlWidth)}  ${addresses}${late}`;
  });
  const manual = summary.programs.flatMap(({ name, variables }) => {
    if (variables === undefined) return [];
    const assignments = Object.entries(variables).map(([key, value]) => assignment(key, value));
    return `  start ${name} yourself, with ${assignments.join(" ")}`;
  });
  const { state, databaseUrl, consoleUrl } = summary;
  const hint =
    state?.isNamed === false ? "  (set `name` in apps.yaml before the folder moves)" : "";
  return [
    strong("ready"),
    ...rows,
    ...manual,
    ...(databaseUrl === undefined
      ? []
      : [`  database: ${assignment("DATABASE_URL", databaseUrl)}`]),
    `  metrics: at /metrics of each address in ${summary.metricTargets}`,
    ...(state === undefined ? [] : [`  state: ${state.path}${hint}`]),
    ...summary.notes.map((note) => `  note: ${note}`),
    "",
    "try:",
    ...summary.commands.map((command) => `  ${command}`),
    ...(consoleUrl === undefined ? [] : [`  open the console: ${consoleUrl}`]),
    "Ctrl-C stops everything.",
    "",
  ].join("\n");
}

/** Formats a variable so that it can be pasted into a shell. */
function assignment(name: string, value: string): string {
  const isPlain = /^[\w/.:@%+=-]*$/.test(value);
  return `${name}=${isPlain ? value : `'${value.replaceAll("'", "'\\''")}'`}`;
}

const sidecarSuffix = /\.sidecar$/;
const belowWarning = ["trace", "debug", "info"];

function isRoutineSidecarLog(name: string, text: string): boolean {
  const record = sidecarSuffix.test(name) ? jsonObject(text) : undefined;
  return record !== undefined && belowWarning.includes(levelName(record["level"]));
}

/** Formats a pino log record for people. Any other line is returned unchanged. */
function formatLogLine(text: string): string {
  const record = jsonObject(text);
  if (record === undefined || typeof record["msg"] !== "string") return text;
  const { level, time, msg, component, ...fields } = record;
  const rest = Object.entries(fields)
    .filter(([key]) => key !== "pid" && key !== "hostname")
    .map(([key, value]) => `${key}=${formatField(value)}`);
  const prefix = typeof component === "string" ? `${component}: ` : "";
  return [`${levelName(level)} ${formatTime(time)}${prefix}${msg}`, ...rest].join(" ");
}

function formatField(value: unknown): string {
  return typeof value === "string" && /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value);
}

/** pino's numeric levels. */
const levelNames: Readonly<Record<string, string>> = {
  10: "trace",
  20: "debug",
  30: "info",
  40: "warn",
  50: "error",
  60: "fatal",
};

function levelName(level: unknown): string {
  return typeof level === "number" || typeof level === "string"
    ? (levelNames[level] ?? String(level))
    : "info";
}

/** Formats a record's timestamp as a time of day. */
function formatTime(time: unknown): string {
  if (typeof time !== "number" && typeof time !== "string") return "";
  const date = new Date(time);
  return Number.isNaN(date.getTime()) ? "" : `${date.toISOString().slice(11, 23)} `;
}

function jsonObject(text: string): Readonly<Record<string, unknown>> | undefined {
  if (!text.startsWith("{")) return undefined;
  try {
    const parsed: unknown = JSON.parse(text);
    return isRecord(parsed) ? parsed : undefined;
  } catch {
    return undefined;
  }
}
