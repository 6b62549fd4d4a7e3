/**
 * Parses settings from the `spec` of a resource or from the options of the SDK. Unlike the schemas
 * in the parent folder it does not use zod, which would take a tenth of a sidecar's memory.
 */
import { parseDurationMs, formatDurationMs } from "../../runtime/pure/duration-format.ts";
import type { Field, Settings } from "./field.ts";
import { isPercentage, percentageForm } from "./percentage.ts";
import { quantityBytes } from "./quantity-bytes.ts";

/** A manifest has strings with units. Options have numbers of milliseconds and bytes. */
export type SettingsForm = "manifest" | "options";

/** Complete settings, or why they are refused. */
export type ReadSettings<T> =
  | {
      readonly ok: true;
      readonly value: T;
      /** The paths of unknown fields, which may come from a newer version. */
      readonly ignored: readonly string[];
    }
  /** `problem` is one clause that names the field, the value and the limit. */
  | { readonly ok: false; readonly problem: string };

interface ParseState {
  readonly form: SettingsForm;
  readonly ignored: string[];
  readonly problems: string[];
}

/** Validates the input and fills in defaults. */
export function readSettings<T>(
  { fields }: Settings<T>,
  input: unknown,
  form: SettingsForm,
): ReadSettings<T> {
  const state: ParseState = { form, ignored: [], problems: [] };
  const value = parseGroup(fields, input, "", state);
  const [problem] = state.problems;
  return problem === undefined
    ? { ok: true, value: value as T, ignored: state.ignored }
    : { ok: false, problem };
}

type Group = Readonly<Record<string, unknown>>;

function isGroup(value: unknown): value is Group {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** The field's name in the parsed settings. */
function keyOf(field: Field): string {
  return field.is === "duration" ? `${field.name}Ms` : field.name;
}

/** The field's name in the input. */
function nameOf(field: Field, { form }: ParseState): string {
  return form === "manifest" ? field.name : keyOf(field);
}

function parseGroup(
  fields: readonly Field[],
  input: unknown,
  path: string,
  state: ParseState,
): Group | undefined {
  if (!isGroup(input)) {
    const what = path === "" ? "what is written" : path.slice(0, -1);
    state.problems.push(`${what} is not a record`);
    return undefined;
  }
  const known = new Set(fields.map((field) => nameOf(field, state)));
  const group: Record<string, unknown> = {};
  for (const name of Object.keys(input)) {
    if (!known.has(name)) state.ignored.push(`${path}${name}`);
  }
  for (const field of fields) {
    const name = nameOf(field, state);
    const value = parseValue(field, input[name] ?? undefined, `${path}${name}`, state);
    if (value !== undefined) group[keyOf(field)] = value;
  }
  for (const field of fields) enforceNotBelow(field, { fields, input, group, path, state });
  return group;
}

function parseValue(field: Field, input: unknown, path: string, state: ParseState): unknown {
  if (field.is === "group") {
    return input === undefined && field.isOptional === true
      ? undefined
      : parseGroup(field.fields, input ?? {}, `${path}.`, state);
  }
  if (field.is === "list") {
    const members: unknown = input ?? [];
    if (Array.isArray(members) && members.length <= field.maxLength) {
      return members.map((it, index) => parseValue(field.of, it, `${path}[${index}]`, state));
    }
    state.problems.push(`${path} must be a list of at most ${String(field.maxLength)}`);
    return undefined;
  }
  if (input === undefined) {
    if (field.isRequired === true) state.problems.push(`${path} is missing`);
    return field.otherwise;
  }
  const value = state.form === "manifest" ? fromManifest(field, input) : input;
  const expected = describeExpected(field, value, state.form);
  if (expected === undefined) return value;
  state.problems.push(`${path} is ${formatValue(input)}; it must be ${expected}`);
  return undefined;
}

/** Formats a value for an error message. */
function formatValue(value: unknown): string {
  const text = typeof value === "string" ? JSON.stringify(value) : String(value);
  return text.length > 100 ? `${text.slice(0, 100)}…` : text;
}

function fromManifest(field: Field, input: unknown): unknown {
  // A bare number is not a duration, because it has no unit.
  if (typeof input !== "string") return field.is === "duration" ? Number.NaN : input;
  switch (field.is) {
    case "duration":
      return parseDurationMs(input);
    case "bytes":
      return quantityBytes(input);
    case "choice":
      return `${input.slice(0, 1).toLowerCase()}${input.slice(1)}`;
    default:
      return input;
  }
}

const unitOf = { number: "", duration: " ms", bytes: " bytes" } as const;

/** Describes what the value must be. Returns undefined if it is valid. */
function describeExpected(
  field: Exclude<Field, { is: "group" | "list" }>,
  value: unknown,
  form: SettingsForm,
): string | undefined {
  switch (field.is) {
    case "choice":
      return field.of.some((word) => word === value) ? undefined : field.of.join(" or ");
    case "flag":
      return typeof value === "boolean" ? undefined : "true or false";
    case "text": {
      const { pattern, maxLength } = field;
      const isValid =
        typeof value === "string" && value.length <= maxLength && new RegExp(pattern).test(value);
      return isValid ? undefined : `a text of ${pattern}, at most ${String(maxLength)} characters`;
    }
    default: {
      const { min, max } = field;
      const isWhole = field.is !== "number" || field.isWhole;
      const isNumber = isWhole ? Number.isSafeInteger(value) : Number.isFinite(value);
      if (isNumber && Number(value) >= min && Number(value) <= max) return undefined;
      if (field.is === "duration" && form === "manifest") {
        return `a duration such as 5s, from ${formatDurationMs(min)} to ${formatDurationMs(max)}`;
      }
      const range = `${String(min)} to ${String(max)}${unitOf[field.is]}`;
      const number = `a ${isWhole ? "whole " : ""}number from ${range}`;
      if (field.is !== "number" || field.orPercentage !== true) return number;
      return isPercentage(value) ? undefined : `${number}, or ${percentageForm}`;
    }
  }
}

/** Enforces `notBelow`: raises a default that is too low, and refuses an explicit value. */
function enforceNotBelow(
  field: Field,
  {
    fields,
    input,
    group,
    path,
    state,
  }: {
    readonly fields: readonly Field[];
    readonly input: Group;
    readonly group: Record<string, unknown>;
    readonly path: string;
    readonly state: ParseState;
  },
): void {
  if (!("notBelow" in field)) return;
  const low = fields.find(({ name }) => name === field.notBelow);
  if (low === undefined) return;
  const lowValue = group[keyOf(low)];
  const value = group[keyOf(field)];
  if (typeof lowValue !== "number" || typeof value !== "number" || lowValue <= value) return;
  const name = nameOf(field, state);
  if ((input[name] ?? undefined) === undefined) {
    group[keyOf(field)] = lowValue;
    return;
  }
  const bound = `${path}${nameOf(low, state)}, ${String(lowValue)}${unitOf[field.is]}`;
  state.problems.push(
    `${path}${name} is ${formatValue(input[name])}; it must be at least ${bound}`,
  );
}

/** Picks the fields of a spec that are settings, without parsing them. */
export function pickSettings(
  { fields }: Pick<Settings<unknown>, "fields">,
  spec: object,
): Readonly<Record<string, unknown>> {
  const input: Group = { ...spec };
  return Object.fromEntries(
    fields.flatMap((field) => {
      const value = input[field.name];
      if (value === undefined) return [];
      const isInner = field.is === "group" && typeof value === "object" && value !== null;
      return [[field.name, isInner ? pickSettings(field, value) : value] as const];
    }),
  );
}
