/**
 * Validation rules for pods. Each rule has two checks and one message: a check in CEL for the API
 * server, and one in TypeScript for the webhook and `spillway inject`. This file has the rules for
 * labels and annotations.
 */
import type { RuleWords } from "../../resources/index.ts";
import { literal } from "./cel.ts";
import type { Context } from "./evaluate.ts";
import type { Form } from "./form.ts";
import { textsAt } from "./json.ts";
import { type Marks, marksInCel, marksOf } from "./found-marks.ts";
import { madePodLabels, markPrefix, podAnnotations, podLabels } from "./marks.ts";

export interface Rule {
  /** The name of the CEL variable. */
  readonly name: string;
  /**
   * CEL for the list of offending values. It reads `variables.labels`, `.annotations` and `.spec`.
   */
  readonly cel: string;
  /** The same check in TypeScript. `context.pod` is the object that the rule applies to. */
  readonly wrong: (context: Context) => readonly string[];
  /** `{}` in `problem` is replaced by the first offending value. */
  readonly words: RuleWords;
  /** Candidates for a "did you mean" suggestion. */
  readonly known?: readonly string[];
}

/** Refuses keys with Spillway's prefix that are not in `known`. */
export function noStrangers(kind: Marks, known: readonly string[]): Rule {
  const singular = kind.slice(0, -1);
  const list = known.map(literal).join(", ");
  return {
    name: `unknown${kind === "labels" ? "Labels" : "Annotations"}`,
    cel: marksInCel(`variables.${kind}`, `!(k in [${list}])`),
    wrong: ({ pod }) => marksOf(pod, kind).filter((name) => !known.includes(name)),
    words: {
      problem: `${singular} {} is not known`,
      ...(known.length === 0 ? {} : { bound: known.join(", ") }),
      remedy: known.length === 0 ? "Remove it." : `Remove it, or write one of the known ${kind}.`,
    },
    known,
  };
}

/** Refuses a value that does not have the format. */
export function wellFormed(kind: Marks, name: string, form: Form): Rule {
  const found = `variables.${kind}[?${literal(name)}]`;
  const value = `${found}.orValue('')`;
  return {
    name: variableName(name.slice(markPrefix.length)),
    cel: `${found}.hasValue() && !(${form.cel(value)}) ? [${value}] : []`,
    wrong: ({ pod }) => {
      const text = textsAt(pod, ["metadata", kind]).get(name);
      return text === undefined || form.fits(text) ? [] : [text];
    },
    words: {
      problem: `${kind.slice(0, -1)} ${name} is malformed: "{}"`,
      bound: form.words,
      remedy: `Write ${form.words}.`,
    },
  };
}

/** `shm-size` → `badShmSize`. */
function variableName(name: string): string {
  return `bad-${name}`.replaceAll(/-./g, ([, letter = ""]) => letter.toUpperCase());
}

export const strangerRules: readonly Rule[] = [
  noStrangers("labels", Object.keys(podLabels)),
  noStrangers("annotations", Object.keys(podAnnotations)),
];

export const formRules: readonly Rule[] = [
  ...Object.entries(podLabels).map(([name, form]) => wellFormed("labels", name, form)),
  ...Object.entries(podAnnotations).map(([name, form]) => wellFormed("annotations", name, form)),
];

/** The rules for pods that a person writes. */
export const markRules: readonly Rule[] = [...strangerRules, ...formRules];

/** The rules for pods that a controller creates. */
export const madeMarkRules: readonly Rule[] = [
  noStrangers("labels", Object.keys(madePodLabels)),
  noStrangers("annotations", Object.keys(podAnnotations)),
  ...formRules,
];

/** One policy variable for each rule, with its offending values. */
export function ruleVariables(rules: readonly Rule[]) {
  return rules.map(({ name, cel }) => ({ name, expression: cel }));
}

/**
 * CEL: whether any rule is broken.
 * @param asVariables The rules that the policy has variables for. The others are inlined, because
 *   the API server runs each variable as a separate program, which takes longer than most rules.
 */
export function isAnyBroken(rules: readonly Rule[], asVariables: readonly Rule[] = rules): string {
  return rules
    .map((rule) => (asVariables.includes(rule) ? `variables.${rule.name}` : `(${rule.cel})`))
    .map((found) => `size(${found}) > 0`)
    .join(" || ");
}
