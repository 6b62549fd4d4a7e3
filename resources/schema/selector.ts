/** Kubernetes' label selector, with size limits. It selects pods, or programs in `spillway up`. */
import { z } from "zod";
import { celRule, refusedWith, tooMany } from "./rule.ts";
import {
  dnsName,
  exampleKeyword,
  formattedField,
  matchesExpression,
  type StringFormat,
} from "./string-format.ts";

/** As Kubernetes defines it. */
export const labelKeyFormat: StringFormat = {
  pattern: new RegExp(`^(${dnsName}/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$`),
  form: "a label's key such as app or example.com/tier",
  maxLength: 317,
};

/** As Kubernetes defines it. */
export const labelValueFormat: StringFormat = {
  pattern: /^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$/,
  form: "a label's value such as web: at most 63 letters, digits, dots, hyphens and underscores",
  maxLength: 63,
};

const labelKey = z.string().min(1).max(labelKeyFormat.maxLength).regex(labelKeyFormat.pattern);
const labelValue = formattedField(labelValueFormat, { description: "A label's value." });
const badKey = {
  problem: "has an invalid name",
  bound: labelKeyFormat.form,
  remedy: "Rename it.",
};

const keyIsValid = `size(key) <= ${labelKeyFormat.maxLength} && ${matchesExpression(labelKeyFormat, "key")}`;

/** A map of labels with a size limit. */
export function labelMap(description: string, maxProperties = 16) {
  return keyedMap(labelValue, { description, maxProperties, noun: "labels" });
}

/** A map of annotations with a size limit. Their keys are those of labels. */
export function annotationMap(description: string) {
  const value = z.string().max(1_024).meta({ description: "An annotation's value." });
  return keyedMap(value, { description, maxProperties: 16, noun: "annotations" });
}

function keyedMap(
  value: z.ZodType<string, string>,
  {
    description,
    maxProperties,
    noun,
  }: { description: string; maxProperties: number; noun: string },
) {
  return z
    .record(labelKey, value)
    .refine(
      (entries) => Object.keys(entries).length <= maxProperties,
      refusedWith(tooMany(maxProperties, noun)),
    )
    .meta({
      description,
      maxProperties,
      "x-kubernetes-validations": [celRule(`self.all(key, ${keyIsValid})`, badKey)],
    });
}

const valuesMismatch = {
  problem: "does not match the operator",
  remedy: "Write values with In and NotIn. Leave them out with Exists and DoesNotExist.",
};

const expression = z
  .strictObject({
    key: formattedField(labelKeyFormat, { description: "Key of the label." }),
    operator: z.enum(["In", "NotIn", "Exists", "DoesNotExist"]).meta({
      description:
        "In: the label has one of the values. NotIn: it has none of them. Exists: the pod has the label. DoesNotExist: it does not have it.",
    }),
    values: z.array(labelValue).max(16).optional().meta({
      description: "Values for In and NotIn. Leave them out for Exists and DoesNotExist.",
    }),
  })
  .refine((it) => it.operator.endsWith("In") === (it.values?.length ?? 0) > 0, {
    path: ["values"],
    ...refusedWith(valuesMismatch),
  })
  .meta({
    description: "One condition on a label.",
    "x-kubernetes-validations": [
      celRule(
        "self.operator.endsWith('In') == (has(self.values) && size(self.values) > 0)",
        valuesMismatch,
        "values",
      ),
    ],
  });

const selectsAll = {
  problem: "is empty, so it would select every pod",
  remedy: "Add labels of your pods, for example `matchLabels: { app: web }`.",
};

/** @param description Says which pods the selector is for. */
export function selectorField(description: string) {
  return z
    .strictObject({
      matchLabels: labelMap("Labels that a pod must have, all of them.").optional(),
      matchExpressions: z
        .array(expression)
        .max(16)
        .optional()
        .meta({ description: "Conditions that a pod's labels must meet, all of them." }),
    })
    .refine(
      (it) => Object.keys(it.matchLabels ?? {}).length + (it.matchExpressions?.length ?? 0) > 0,
      refusedWith(selectsAll),
    )
    .meta({
      description,
      [exampleKeyword]: "`selector: { matchLabels: { app: web } }`, with labels of your pods",
      "x-kubernetes-map-type": "atomic",
      "x-kubernetes-validations": [
        celRule(
          "(has(self.matchLabels) && size(self.matchLabels) > 0) || (has(self.matchExpressions) && size(self.matchExpressions) > 0)",
          selectsAll,
        ),
      ],
    });
}

export type Selector = z.output<ReturnType<typeof selectorField>>;

/**
 * Whether a selector matches labels. Source: Kubernetes, "Labels and Selectors" (`NotIn` also
 * matches where the key is absent).
 */
export function selects(selector: Selector, labels: Readonly<Record<string, string>>): boolean {
  const wanted = Object.entries(selector.matchLabels ?? {});
  return (
    wanted.every(([key, value]) => labelOf(labels, key) === value) &&
    (selector.matchExpressions ?? []).every((it) => meets(it, labelOf(labels, it.key)))
  );
}

function labelOf(labels: Readonly<Record<string, string>>, key: string): string | undefined {
  return Object.hasOwn(labels, key) ? labels[key] : undefined;
}

function meets(condition: z.output<typeof expression>, value: string | undefined): boolean {
  switch (condition.operator) {
    case "In":
      return value !== undefined && (condition.values ?? []).includes(value);
    case "NotIn":
      return value === undefined || !(condition.values ?? []).includes(value);
    case "Exists":
      return value !== undefined;
    case "DoesNotExist":
      return value === undefined;
  }
}

/** Formats a selector as `kubectl --selector` reads it. */
export function formatSelector({ matchLabels = {}, matchExpressions = [] }: Selector): string {
  return [
    ...Object.entries(matchLabels).map(([name, value]) => `${name}=${value}`),
    ...matchExpressions.map(formatRequirement),
  ].join(",");
}

function formatRequirement({
  key: name,
  operator,
  values = [],
}: z.output<typeof expression>): string {
  if (operator === "Exists") return name;
  if (operator === "DoesNotExist") return `!${name}`;
  return `${name} ${operator === "In" ? "in" : "notin"} (${values.join(",")})`;
}
