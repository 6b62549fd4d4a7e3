/** The refusals of `rules.ts` in words, as the API server and this program tell them. */
import { nearestName } from "../../resources/index.ts";
import { literal } from "./cel.ts";
import type { Context } from "./evaluate.ts";
import type { Json } from "./json.ts";
import { isControlled, isInjected, wantsSidecar } from "./opt-in.ts";
import { formRules, type Rule, strangerRules } from "./rules.ts";
import { settingRules } from "./setting-rules.ts";
import { shapeRules } from "./shape-rules.ts";
import type { InjectionSettings } from "./settings.ts";

/** Characters of what is wrong that are told. */
const maxTold = 60;

/**
 * Why a pod is refused: a sentence each, with the known name that is nearest to an unknown one. A
 * pod that a controller made is not refused for a name that is not known: whoever wrote that does
 * not hear it, and the pods of a workload that stands must come back after a rollback of ours.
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

/** What rules say, a sentence each; nothing where none is broken. */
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
 * The API server's side of the same: a validation of a policy.
 * @param unless CEL: what makes the rule say nothing. @default never
 */
export function validationOf(rule: Rule, unless = "false") {
  const [before, after] = around(rule.words);
  const wrong = toldInCel(`variables.${rule.name}[0]`);
  const isFine = `size(variables.${rule.name}) == 0`;
  return {
    expression: unless === "false" ? isFine : `${unless} || ${isFine}`,
    // Said where the expression cannot be: where what is wrong is no single line, for example.
    message: `${before}…${after}`,
    messageExpression: [literal(before), wrong, literal(after)].join(" + "),
    reason: "Forbidden",
  } as const;
}

/** What stands before and after what is wrong. */
function around({ problem, bound, remedy }: Rule["words"]): readonly [string, string] {
  const isTold = bound === undefined || remedy.includes(bound);
  const text = `${problem}${isTold ? "" : ` (allowed: ${bound})`}. ${remedy}`;
  const [before = "", after = ""] = text.split("{}");
  return [before, after];
}

function told(text: string): string {
  // Cut first: a list of millions of characters takes 100 MB. A character has at most two units.
  const line = text.slice(0, 2 * maxTold + 1).replaceAll("\n", " ");
  const characters = [...line];
  return characters.length <= maxTold ? line : `${characters.slice(0, maxTold).join("")}…`;
}

/** CEL has no names for parts of an expression; a list of one stands in for one. */
function toldInCel(text: string): string {
  const cut = `t.size() <= ${maxTold} ? t : t.substring(0, ${maxTold}) + '…'`;
  return `[${text}.replace('\\n', ' ')].map(t, ${cut})[0]`;
}
