/**
 * Named string formats, such as a duration or a label's key. Error messages describe the format
 * instead of showing its regular expression. So a CRD checks it with a CEL rule, not with
 * `pattern`.
 */
import { z } from "zod";
import { type CelRule, celRule, type RuleMessage } from "./rule.ts";

export interface StringFormat {
  /** Anchored at both ends, without quotes, and in syntax that RE2 and JavaScript share. */
  readonly pattern: RegExp;
  /** The allowed values, as a noun phrase with an example. */
  readonly form: string;
  /** In characters. */
  readonly maxLength: number;
}

const dnsLabel = "[a-z0-9]([-a-z0-9]*[a-z0-9])?";

/** The source of a pattern for a DNS name: labels separated by dots. */
export const dnsName = `${dnsLabel}(\\.${dnsLabel})*`;

/** The schema keyword with the description of a string's format. */
export const formatKeyword = "x-form";

/** The schema keyword with the range of a duration or a quantity. */
export const rangeKeyword = "x-range";

/** The schema keyword with what to add for a missing field: the end of a sentence, with YAML. */
export const exampleKeyword = "x-example";

/** The message for a string that does not have the format. */
export function malformed({ form }: StringFormat): RuleMessage {
  return { problem: "is malformed", bound: form, remedy: `Write ${form}.` };
}

/** CEL that tests the format of a string, which is given as CEL too. */
export function matchesExpression(
  { pattern }: Pick<StringFormat, "pattern">,
  text = "self",
): string {
  // JavaScript writes a slash as \/ in a pattern's source; RE2 needs no such escape.
  return `${text}.matches(r'${pattern.source.replaceAll("\\/", "/")}')`;
}

export interface FormattedFieldOptions {
  /** One sentence. */
  readonly description: string;
  /** Additional CEL rules. */
  readonly rules?: readonly CelRule[];
  /** The range of a duration in milliseconds, or of a quantity in bytes. */
  readonly range?: readonly [min: number, max: number];
  /** The text that the remedy suggests adding if the field is missing. */
  readonly example?: string;
}

/** A string field with a format. */
export function formattedField(
  form: StringFormat,
  { description, rules = [], range, example }: FormattedFieldOptions,
) {
  return z
    .string()
    .max(form.maxLength)
    .regex(form.pattern, { abort: true })
    .meta({
      description,
      [formatKeyword]: form.form,
      ...(range === undefined ? {} : { [rangeKeyword]: range }),
      ...(example === undefined ? {} : { [exampleKeyword]: example }),
      "x-kubernetes-validations": [celRule(matchesExpression(form), malformed(form)), ...rules],
    });
}
