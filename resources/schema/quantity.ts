/**
 * Byte quantities are strings, such as `256Mi`, `64Ki` or `"1048576"`. Numbers are not allowed:
 * "integer or string" is a union, and unions are not structural in a CRD.
 */
import { quantityBytes } from "../settings/index.ts";
import { celRule, type CelRule, refusedWith } from "./rule.ts";
import { formattedField, matchesExpression, type StringFormat } from "./string-format.ts";

/** An integer with an optional binary unit. */
export const quantityFormat: StringFormat = {
  pattern: /^[0-9]{1,15}(Ki|Mi|Gi)?$/,
  form: 'an amount of bytes such as 64Ki, 256Mi or "1048576"',
  maxLength: 18,
};

/** Cores or millicores. */
export const cpuFormat: StringFormat = {
  pattern: /^([0-9]{1,3}([.][0-9]{1,3})?|[0-9]{1,6}m)$/,
  form: "an amount of CPU such as 10m or 0.5",
  maxLength: 7,
};

/** Parses a CPU quantity. Returns NaN if it is malformed. */
export function millicores(cpu: string): number {
  if (!cpuFormat.pattern.test(cpu)) return Number.NaN;
  return cpu.endsWith("m") ? Number(cpu.slice(0, -1)) : Math.round(Number(cpu) * 1_000);
}

/** The range of a byte field, as quantity strings. */
export interface QuantityBounds {
  readonly min: string;
  readonly max: string;
  /**
   * Additional CEL rules.
   * @default none
   */
  readonly rules?: readonly CelRule[];
}

/** @param description One sentence. The range is appended to it. */
export function quantityField(description: string, { min, max, rules = [] }: QuantityBounds) {
  const bound = `${min} to ${max}`;
  const message = {
    problem: "is out of range",
    bound,
    remedy: `Write an amount of bytes from ${bound}.`,
  };
  const compared = (limit: string): string => `quantity(self).compareTo(quantity('${limit}'))`;
  const inRange = `${compared(min)} >= 0 && ${compared(max)} <= 0`;
  return formattedField(quantityFormat, {
    description: `${description} From ${bound}.`,
    rules: [...rules, celRule(`!${matchesExpression(quantityFormat)} || (${inRange})`, message)],
    range: [quantityBytes(min), quantityBytes(max)],
  }).refine(
    (text) =>
      quantityBytes(text) >= quantityBytes(min) && quantityBytes(text) <= quantityBytes(max),
    refusedWith(message),
  );
}
