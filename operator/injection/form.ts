/**
 * Forms of values that people write into annotations and settings: held in CEL by the API server
 * and here by the webhook and `spillway inject`.
 */
import { cpuForm, matchesExpression, quantityBytes, quantityForm } from "../../resources/index.ts";

/** A form of texts. */
export interface Form {
  /** What is allowed, a noun with an example. */
  readonly words: string;
  /** CEL: whether a text (an expression of CEL too) is of this form. */
  readonly cel: (text: string) => string;
  /** Whether a text is of this form. */
  readonly fits: (text: string) => boolean;
}

/** Texts that match a pattern, in the syntax that RE2 shares with JavaScript. */
export function matching(pattern: RegExp, words: string): Form {
  return {
    words,
    cel: (text) => matchesExpression({ pattern }, text),
    fits: (text) => pattern.test(text),
  };
}

/** One of a few words. */
export function oneOf(...words: readonly string[]): Form {
  const last = words.slice(-2).join(" or ");
  return matching(new RegExp(`^(${words.join("|")})$`), [...words.slice(0, -2), last].join(", "));
}

/** Amounts of bytes between two bounds, which are written as such amounts. */
export function bytes(min: string, max: string): Form {
  const compared = (text: string, bound: string): string =>
    `quantity(${text}).compareTo(quantity('${bound}'))`;
  return {
    words: `an amount of bytes from ${min} to ${max}, such as 64Mi`,
    cel: (text) =>
      `${matchesExpression(quantityForm, text)} && ${compared(text, min)} >= 0 && ${compared(text, max)} <= 0`,
    fits: (text) =>
      quantityBytes(text) >= quantityBytes(min) && quantityBytes(text) <= quantityBytes(max),
  };
}

/** Ports that a process may listen at without privileges. */
export const port: Form = {
  words: "a port from 1024 to 65535",
  cel: (text) =>
    `${text}.matches(r'^[1-9][0-9]{3,4}$') && int(${text}) >= 1024 && int(${text}) <= 65535`,
  fits: (text) => /^[1-9][0-9]{3,4}$/.test(text) && Number(text) >= 1024 && Number(text) <= 65_535,
};

/** Amounts of CPU: cores, or thousandths of one. */
export const cpu: Form = matching(cpuForm.pattern, cpuForm.form);

/** Levels of a sidecar's log. */
export const level: Form = oneOf("trace", "debug", "info", "warn", "error", "fatal");
