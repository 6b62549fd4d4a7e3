/**
 * Durations in resources, in Go's format: `250ms`, `5s`, `1h30m`. They are strings so that the
 * reader sees the unit. Kubernetes' CEL function `duration()` parses the same format.
 *
 * Source: https://pkg.go.dev/time#ParseDuration, without signs and units below a millisecond.
 */
import { parseDurationMs } from "../../runtime/pure/duration-format.ts";
import { celRule, refusedWith } from "./rule.ts";
import { formattedField, matchesExpression, type StringFormat } from "./string-format.ts";

/** At most four parts. `ms` comes before `m`, so that 5ms is not read as five minutes. */
export const durationFormat: StringFormat = {
  pattern: /^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$/,
  form: "a duration such as 250ms, 5s or 1h30m",
  maxLength: 32,
};

/** Parses a duration into whole milliseconds. Returns NaN if it is malformed. */
export function durationMs(text: string): number {
  return durationFormat.pattern.test(text) ? parseDurationMs(text) : Number.NaN;
}

/** The range of a duration field, as duration strings. */
export interface DurationBounds {
  readonly min: string;
  readonly max: string;
}

/** @param description One sentence. The range is appended to it. */
export function durationField(description: string, { min, max }: DurationBounds) {
  const bound = `${min} to ${max}`;
  const message = {
    problem: "is out of range",
    bound,
    remedy: `Write a duration from ${bound}.`,
  };
  const inRange = `duration(self) >= duration('${min}') && duration(self) <= duration('${max}')`;
  return formattedField(durationFormat, {
    description: `${description} From ${bound}.`,
    rules: [celRule(`!${matchesExpression(durationFormat)} || (${inRange})`, message)],
    range: [durationMs(min), durationMs(max)],
  }).refine(
    (text) => durationMs(text) >= durationMs(min) && durationMs(text) <= durationMs(max),
    refusedWith(message),
  );
}
