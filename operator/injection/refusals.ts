/** Formats the messages of broken rules (`rules.ts`), in TypeScript and in CEL. */
import { nearestName } from "../../resources/index.ts";
import { literal } from "./cel.ts";
import type { Context } from "./evaluate.ts";
import type { Json } from "./json.ts";
import { isControlled, isInjected, wantsSidecar } from "./opt-in.ts";
import { formRules, type Rule, strangerRules } from "./rules.ts";
import { settingRules } from "./setting-rules.ts";
import { shapeRules } from "./shape-rules.ts";
import type { InjectionSettings } from "./settings.ts";

/** The maximum number of characters of an offending value in a message. */
const maxTold = 60;

/**
 * Returns one message for each rule that a pod breaks. For an unknown key, it suggests the nearest
 * known one. A pod that a controller created is not refused for unknown keys: its author would not
 * see the message, and existing workloads must still get their pods after a rollback of Spillway.
 */
export function refusalsOf(pod: Json, settings: InjectionSettings): string[] {
  const gets = wantsSidecar(pod);
  const isWritten = !isControlled(pod);
  const rules = [
    ...(isWritten ? strangerRules : []),
    ...(isWritten || gets ? formRules : []),
    ...(gets ? shapeRules : []),
    ...(gets && !isInjected(pod) ? settingRules : []),
  ];
  return sentencesOf(rules, { pod, settings });
}

/** One message for each broken rule. */
export function sentencesOf(rules: readonly Rule[], context: Context): string[] {
  return rules.flatMap((rule) => {
    const [wrong] = rule.wrong(context);
    return wrong === undefined ? [] : [sentence(rule, wrong)];
  });
}

function sentence({ words, known = [] }: Rule, wrong: string): string {
  const near = nearestName(wrong, known);
  const remedy = near === undefined ? words.remedy : `Write ${near}.`;
  return around({ ...words, remedy }).join(told(wrong));
}

/**
 * A rule as a validation of an admission policy.
 * @param unless CEL for when the rule is skipped. By default it never is.
 */
export function validationOf(rule: Rule, unless = "false") {
  const [before, after] = around(rule.words);
  const wrong = toldInCel(`variables.${rule.name}[0]`);
  const isFine = `size(variables.${rule.name}) == 0`;
  return {
    expression: unless === "false" ? isFine : `${unless} || ${isFine}`,
    // The fallback if `messageExpression` fails, for example if its result has several lines.
    message: `${before}…${after}`,
    messageExpression: [literal(before), wrong, literal(after)].join(" + "),
    reason: "Forbidden",
  } as const;
}

/** The parts of the message before and after the offending value. */
function around({ problem, bound, remedy }: Rule["words"]): readonly [string, string] {
  const isTold = bound === undefined || remedy.includes(bound);
  const text = `${problem}${isTold ? "" : ` (allowed: ${bound})`}. ${remedy}`;
  const [before = "", after = ""] = text.split("{}");
  return [before, after];
}

function told(text: string): string {
  // Slice first: an array of millions of characters takes 100 MB. A character is 1 or 2 units.
  const line = text.slice(0, 2 * maxTold + 1).replaceAll("\n", " ");
  const characters = [...line];
  return characters.length <= maxTold ? line : `${characters.slice(0, maxTold).join("")}…`;
}

/** CEL has no local variables, so this maps over a list of one element. */
function toldInCel(text: string): string {
  const cut = `t.size() <= ${maxTold} ? t : t.substring(0, ${maxTold}) + '…'`;
  return `[${text}.replace('\\n', ' ')].map(t, ${cut})[0]`;
}
