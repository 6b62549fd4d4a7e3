/**
 * Formats of the values in annotations and settings. The API server checks them in CEL. The webhook
 * and `spillway inject` check them in TypeScript.
 */
import { cpuForm, matchesExpression, quantityBytes, quantityForm } from "../../resources/index.ts";

export interface Form {
  /** What is allowed, for error messages: a noun phrase with an example. */
  readonly words: string;
  /** Returns CEL that tests a string, which is given as CEL too. */
  readonly cel: (text: string) => string;
  readonly fits: (text: string) => boolean;
}

/** Strings that match a pattern. Use only syntax that RE2 and JavaScript share. */
export function matching(pattern: RegExp, words: string): Form {
  return {
    words,
    cel: (text) => matchesExpression({ pattern }, text),
    fits: (text) => pattern.test(text),
  };
}

export function oneOf(...words: readonly string[]): Form {
  const last = words.slice(-2).join(" or ");
  return matching(new RegExp(`^(${words.join("|")})$`), [...words.slice(0, -2), last].join(", "));
}

/** Byte quantities from `min` to `max`, which are quantities too. */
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

/** Unprivileged ports. */
export const port: Form = {
  words: "a port from 1024 to 65535",
  cel: (text) =>
    `${text}.matches(r'^[1-9][0-9]{3,4}$') && int(${text}) >= 1024 && int(${text}) <= 65535`,
  fits: (text) => /^[1-9][0-9]{3,4}$/.test(text) && Number(text) >= 1024 && Number(text) <= 65_535,
};

/** CPU quantities, in cores or millicores. */
export const cpu: Form = matching(cpuForm.pattern, cpuForm.form);

/** The sidecar's log levels. */
export const level: Form = oneOf("trace", "debug", "info", "warn", "error", "fatal");
