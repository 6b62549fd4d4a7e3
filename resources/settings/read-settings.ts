/**
 * Parses settings from the `spec` of a resource or from the options of the SDK. Unlike the schemas
 * in the parent folder it does not use zod, which would take a tenth of a sidecar's memory.
 */
import { parseDurationMs, formatDurationMs } from "../../runtime/pure/duration-format.ts";
import type { Field, Settings } from "./field.ts";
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

interface Reading {
  readonly form: SettingsForm;
  readonly ignored: string[];
  readonly problems: string[];
}

/** Validates the input and fills in defaults. */
export function readSettings<T>(
  { fields }: Settings<T>,
  written: unknown,
  form: SettingsForm,
): ReadSettings<T> {
  const reading: Reading = { form, ignored: [], problems: [] };
  const value = groupOf(fields, written, "", reading);
  const [problem] = reading.problems;
  return problem === undefined
    ? { ok: true, value: value as T, ignored: reading.ignored }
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
function nameOf(field: Field, { form }: Reading): string {
  return form === "manifest" ? field.name : keyOf(field);
}

function groupOf(
  fields: readonly Field[],
  written: unknown,
  path: string,
  reading: Reading,
): Group | undefined {
  if (!isGroup(written)) {
    const what = path === "" ? "what is written" : path.slice(0, -1);
    reading.problems.push(`${what} is not a record`);
    return undefined;
  }
  const known = new Set(fields.map((field) => nameOf(field, reading)));
  const group: Record<string, unknown> = {};
  for (const name of Object.keys(written)) {
    if (!known.has(name)) reading.ignored.push(`${path}${name}`);
  }
  for (const field of fields) {
    const name = nameOf(field, reading);
    const value = valueOf(field, written[name] ?? undefined, `${path}${name}`, reading);
    if (value !== undefined) group[keyOf(field)] = value;
  }
  for (const field of fields) keepOrder(field, { fields, written, group, path, reading });
  return group;
}

function valueOf(field: Field, written: unknown, path: string, reading: Reading): unknown {
  if (field.is === "group") {
    return written === undefined && field.isOptional === true
      ? undefined
      : groupOf(field.fields, written ?? {}, `${path}.`, reading);
  }
  if (written === undefined) {
    if (field.isRequired === true) reading.problems.push(`${path} is missing`);
    return field.otherwise;
  }
  const value = reading.form === "manifest" ? ofManifest(field, written) : written;
  const expected = expectedOf(field, value, reading.form);
  if (expected === undefined) return value;
  reading.problems.push(`${path} is ${shown(written)}; it must be ${expected}`);
  return undefined;
}

/** Formats a value for an error message. */
function shown(value: unknown): string {
  const text = typeof value === "string" ? JSON.stringify(value) : String(value);
  return text.length > 100 ? `${text.slice(0, 100)}…` : text;
}

function ofManifest(field: Field, written: unknown): unknown {
  // A bare number is not a duration, because it has no unit.
  if (typeof written !== "string") return field.is === "duration" ? Number.NaN : written;
  switch (field.is) {
    case "duration":
      return parseDurationMs(written);
    case "bytes":
      return quantityBytes(written);
    case "choice":
      return `${written.slice(0, 1).toLowerCase()}${written.slice(1)}`;
    default:
      return written;
  }
}

const unitOf = { number: "", duration: " ms", bytes: " bytes" } as const;

/** Describes what the value must be. Returns undefined if it is valid. */
function expectedOf(
  field: Exclude<Field, { is: "group" }>,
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
      const isRight =
        typeof value === "string" && value.length <= maxLength && new RegExp(pattern).test(value);
      return isRight ? undefined : `a text of ${pattern}, at most ${String(maxLength)} characters`;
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
      return `a ${isWhole ? "whole " : ""}number from ${range}`;
    }
  }
}

/** Enforces `notBelow`: raises a default that is too low, and refuses an explicit value. */
function keepOrder(
  field: Field,
  {
    fields,
    written,
    group,
    path,
    reading,
  }: {
    readonly fields: readonly Field[];
    readonly written: Group;
    readonly group: Record<string, unknown>;
    readonly path: string;
    readonly reading: Reading;
  },
): void {
  if (!("notBelow" in field)) return;
  const low = fields.find(({ name }) => name === field.notBelow);
  if (low === undefined) return;
  const [least, value] = [group[keyOf(low)], group[keyOf(field)]];
  if (typeof least !== "number" || typeof value !== "number" || least <= value) return;
  const name = nameOf(field, reading);
  if ((written[name] ?? undefined) === undefined) {
    group[keyOf(field)] = least;
    return;
  }
  const bound = `${path}${nameOf(low, reading)}, ${String(least)}${unitOf[field.is]}`;
  reading.problems.push(`${path}${name} is ${shown(written[name])}; it must be at least ${bound}`);
}

/** Picks the fields of a spec that are settings, without parsing them. */
export function writtenSettings(
  { fields }: Pick<Settings<unknown>, "fields">,
  spec: object,
): Readonly<Record<string, unknown>> {
  const written: Group = { ...spec };
  return Object.fromEntries(
    fields.flatMap((field) => {
      const value = written[field.name];
      if (value === undefined) return [];
      const isInner = field.is === "group" && typeof value === "object" && value !== null;
      return [[field.name, isInner ? writtenSettings(field, value) : value] as const];
    }),
  );
}
