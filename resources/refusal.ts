/**
 * Turns zod's issues into refusals with a field, a value, a limit and a remedy. The messages do not
 * depend on zod's own wording.
 */
import type { z } from "zod";
import { jsonNameForm } from "../runtime/pure/contract-names.ts";
import { pathFormat } from "./demand/capability.ts";
import {
  base64Format,
  dataKeyFormat,
  messageNameFormat,
  objectNameFormat,
} from "./demand/contract.ts";
import { kindFormat, scheduleNameFormat } from "./demand/demand-limits.ts";
import { durationFormat } from "./schema/duration.ts";
import { nearestName } from "./schema/nearest-name.ts";
import { quantityFormat } from "./schema/quantity.ts";
import { tagPathFormat } from "./tier/redis.ts";
import { annotationKeyFormat, resourceNamePattern } from "./schema/resource.ts";
import { labelKeyFormat, labelValueFormat } from "./schema/selector.ts";
import { hashSeedFormat } from "./tier/session-tier.ts";
import { exampleKeyword, type StringFormat } from "./schema/string-format.ts";
import { documentAt, type FieldPath, type SchemaDocument } from "./schema/schema-document.ts";

/** One validation error. */
export interface FieldRefusal {
  /** The path of the field. For a missing or unknown field, it ends in that field's name. */
  readonly path: FieldPath;
  /** The formatted path: `spec.retry.backoff.initial`, `apps[0].port`. */
  readonly field: string;
  /** Where in the source to point. `parent` is for a missing field. */
  readonly at: "value" | "key" | "parent";
  /** The problem, as a clause that follows the field's name. */
  readonly problem: string;
  /** The value as JSON, at most 60 characters. Absent if there is none or if it may be secret. */
  readonly value?: string;
  /** The allowed values. */
  readonly bound?: string;
  /** The remedy, as a sentence. */
  readonly remedy: string;
}

/**
 * Formats a refusal without its remedy: `spec.paused is not true or false (it is 3)`. The limit is
 * omitted if the remedy repeats it.
 */
export function formatRefusal({ field, problem, value, bound, remedy }: FieldRefusal): string {
  const facts = [
    ...(value === undefined ? [] : [`it is ${value}`]),
    ...(bound === undefined || remedy.includes(bound) ? [] : [`allowed: ${bound}`]),
  ].join("; ");
  return `${field} ${problem}${facts === "" ? "" : ` (${facts})`}`;
}

type Issue = z.core.$ZodIssue;

export interface RefusalContext {
  /** The value that was validated. */
  readonly value: unknown;
  /** The schema that it was validated against. */
  readonly document: SchemaDocument;
}

/** Converts a zod issue. An issue about unknown fields yields one refusal for each. */
export function refusalsOf(issue: Issue, context: RefusalContext): FieldRefusal[] {
  const path = issue.path.map((key) => (typeof key === "number" ? key : String(key)));
  switch (issue.code) {
    case "unrecognized_keys":
      return issue.keys.map((key) => unknownField([...path, key], context));
    case "invalid_key":
      return issue.issues.slice(0, 1).map((inner) => badKey(path, inner, context));
    default:
      return [badValue(path, issue, context)];
  }
}

function unknownField(path: FieldPath, { document }: RefusalContext): FieldRefusal {
  const known = Object.keys(documentAt(document, path.slice(0, -1))?.properties ?? {});
  const near = nearestName(String(path.at(-1)), known);
  const remedy =
    near === undefined ? "Remove it, or write one of the known fields." : `Write ${near}.`;
  return {
    path,
    field: formatFieldPath(path),
    at: "key",
    problem: "is not a known field",
    bound: known.join(", "),
    remedy,
  };
}

function badKey(path: FieldPath, inner: Issue, context: RefusalContext): FieldRefusal {
  const base = badValue(path, inner, { ...context, value: undefined });
  return {
    ...base,
    at: "key",
    problem: "has an invalid name",
    remedy: "Rename it.",
    bound: inner.code === "invalid_format" ? describePattern(inner) : (base.bound ?? ""),
  };
}

function badValue(path: FieldPath, issue: Issue, context: RefusalContext): FieldRefusal {
  const value = valueAt(context.value, path);
  const part = documentAt(context.document, path);
  if (value === undefined && (issue.code === "invalid_type" || issue.code === "invalid_value")) {
    return {
      path,
      field: formatFieldPath(path),
      at: "parent",
      problem: "is missing",
      remedy: missingRemedy(part),
    };
  }
  const { problem, bound, remedy } = messageFor(issue, part, value);
  const shown = path.includes("env") ? undefined : formatValue(foundValue(issue, value));
  return {
    path,
    field: formatFieldPath(path),
    at: "value",
    problem,
    ...(shown === undefined ? {} : { value: shown }),
    ...(bound === undefined ? {} : { bound }),
    remedy,
  };
}

function missingRemedy(part: SchemaDocument | undefined): string {
  const example: unknown = part?.[exampleKeyword];
  if (typeof example === "string") return `Add ${example}.`;
  return part?.description === undefined ? "Add it." : `Add it: ${asClause(part.description)}`;
}

interface Message {
  readonly problem: string;
  readonly bound?: string;
  readonly remedy: string;
}

function messageFor(issue: Issue, part: SchemaDocument | undefined, value: unknown): Message {
  switch (issue.code) {
    case "too_big":
    case "too_small":
      return sizeMessage(issue.origin, issue.code, part);
    case "invalid_type":
      return typeMessage(issue.expected, part, value);
    case "invalid_value": {
      const bound = joinWithOr(issue.values.map(String).join(", "));
      return { problem: "is not an allowed value", bound, remedy: `Write ${bound}.` };
    }
    case "invalid_format":
      return {
        problem: "is malformed",
        bound: describePattern(issue),
        remedy: formatRemedy(issue),
      };
    case "custom": {
      const bound = parameter(issue, "bound");
      const remedy = parameter(issue, "remedy") ?? "Correct it.";
      return { problem: issue.message, ...(bound === undefined ? {} : { bound }), remedy };
    }
    default:
      return { problem: issue.message, remedy: "Correct it." };
  }
}

/** A rule that compares fields supplies the value, because a default is not in the manifest. */
function foundValue(issue: Issue, value: unknown): unknown {
  return issue.code === "custom" ? (issue.params?.["value"] ?? value) : value;
}

function parameter(issue: z.core.$ZodIssueCustom, name: string): string | undefined {
  const value: unknown = issue.params?.[name];
  return typeof value === "string" ? value : undefined;
}

function joinWithOr(list: string): string {
  const at = list.lastIndexOf(", ");
  return at < 0 ? list : `${list.slice(0, at)} or ${list.slice(at + 2)}`;
}

function sizeMessage(
  origin: string,
  code: "too_big" | "too_small",
  part: SchemaDocument | undefined,
): Message {
  const big = code === "too_big";
  switch (origin) {
    case "string": {
      const bound = `${formatCount(part?.minLength, part?.maxLength)} characters`;
      return { problem: big ? "is too long" : "is too short", bound, remedy: `Write ${bound}.` };
    }
    case "array": {
      const bound = `${formatCount(part?.minItems, part?.maxItems)} entries`;
      const problem = big ? "has too many entries" : "has too few entries";
      return { problem, bound, remedy: `Give ${bound}.` };
    }
    default: {
      const bound = `${part?.minimum ?? "any"} to ${part?.maximum ?? "any"}`;
      const kind = part?.type === "integer" ? "a whole number" : "a number";
      return { problem: "is out of range", bound, remedy: `Write ${kind} from ${bound}.` };
    }
  }
}

function formatCount(min = 0, max = Infinity): string {
  return min === 0 ? `at most ${max}` : `${min} to ${max}`;
}

const typeNames: Readonly<Record<string, string>> = {
  string: "a string",
  number: "a number",
  int: "a whole number",
  boolean: "true or false",
};

function typeMessage(expected: string, part: SchemaDocument | undefined, value: unknown): Message {
  const bound = typeNames[expected] ?? expected;
  if (part?.pattern === durationFormat.pattern.source) {
    return {
      problem: "is not a duration",
      bound: durationFormat.form,
      remedy: "Add the unit, for example 10s.",
    };
  }
  if (part?.pattern === quantityFormat.pattern.source) {
    return { problem: "is not a string", bound: quantityFormat.form, remedy: "Put it in quotes." };
  }
  if (expected === "array") {
    return { problem: "is not a list", remedy: "Write a list, such as [a, b]." };
  }
  if (expected === "object" || expected === "record") {
    return { problem: "is not an object", remedy: "Write its fields below it, as `name: value`." };
  }
  const isUnquoted = expected === "string" && value !== null && !Array.isArray(value);
  return {
    problem: `is not ${bound}`,
    remedy: isUnquoted ? "Put it in quotes." : `Write ${bound}.`,
  };
}

const formats: readonly StringFormat[] = [
  tagPathFormat,
  durationFormat,
  quantityFormat,
  messageNameFormat,
  jsonNameForm,
  objectNameFormat,
  dataKeyFormat,
  base64Format,
  labelKeyFormat,
  labelValueFormat,
  annotationKeyFormat,
  pathFormat,
  hashSeedFormat,
  scheduleNameFormat,
  kindFormat,
];

/** The description of each format by its pattern, which is all that an issue carries. */
const formatDescriptions: ReadonlyMap<string, string> = new Map([
  ...formats.map(({ pattern, form }) => [String(pattern), form] as const),
  [String(resourceNamePattern), "a name of a to z, 0 to 9 and hyphens, such as my-images"],
]);

function describePattern(issue: Issue): string {
  const pattern = issue.code === "invalid_format" ? String(issue.pattern) : "";
  return formatDescriptions.get(pattern) ?? pattern;
}

function formatRemedy(issue: Issue): string {
  const text = describePattern(issue);
  return text.startsWith("/") ? `Write a text that matches ${text}.` : `Write ${text}.`;
}

/** Formats a path for messages: `apps[0].env.NAME`. The empty path is `the document`. */
export function formatFieldPath(path: FieldPath): string {
  let text = "";
  for (const key of path) {
    if (typeof key === "number") text += `[${key}]`;
    else text += text === "" ? key : `.${key}`;
  }
  return text === "" ? "the document" : text;
}

function valueAt(value: unknown, path: FieldPath): unknown {
  let part = value;
  for (const key of path) {
    if (!isContainer(part) || !Object.hasOwn(part, key)) return undefined;
    part = part[key];
  }
  return part;
}

function isContainer(value: unknown): value is Readonly<Record<string | number, unknown>> {
  return typeof value === "object" && value !== null;
}

function formatValue(value: unknown): string | undefined {
  if (value === undefined || (typeof value === "object" && value !== null)) return undefined;
  const text = JSON.stringify(value);
  return text.length <= 60 ? text : `${text.slice(0, 57)}…`;
}

function asClause(text: string): string {
  const lower = text.charAt(0).toLowerCase() + text.slice(1);
  return lower.endsWith(".") ? lower : `${lower}.`;
}
