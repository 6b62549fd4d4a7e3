/** A field that is a whole number or a percentage, like `maxUnavailable` of a Deployment. */
import { z } from "zod";
import { isPercentage, percentageForm, percentagePattern } from "../settings/index.ts";
import { celRule, refusedWith } from "./rule.ts";
import { formatKeyword, matchesExpression, rangeKeyword } from "./string-format.ts";

/** The keyword with which a CRD allows both types. It must then have no `type`. */
export const intOrStringKeyword = "x-kubernetes-int-or-string";

export function countOrPercentage(description: string, max: number) {
  const form = `a whole number from 1 to ${max}, or ${percentageForm}`;
  const message = { problem: "is not an allowed value", bound: form, remedy: `Write ${form}.` };
  const isCount = (it: unknown) => Number.isInteger(it) && Number(it) >= 1 && Number(it) <= max;
  const matches = matchesExpression({ pattern: percentagePattern });
  return z
    .unknown()
    .refine(
      (it): it is number | `${number}%` => isCount(it) || isPercentage(it),
      refusedWith(message),
    )
    .meta({
      description,
      [intOrStringKeyword]: true,
      [formatKeyword]: form,
      [rangeKeyword]: [1, max],
      "x-kubernetes-validations": [
        celRule(`type(self) == int ? self >= 1 && self <= ${max} : ${matches}`, message),
      ],
    });
}
