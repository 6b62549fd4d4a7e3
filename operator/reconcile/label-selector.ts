/**
 * Label selectors as strings, as in the `scale` subresource: `app=web,tier in (a, b)`.
 *
 * Source: Kubernetes, "Labels and Selectors", and apimachinery's `labels.Parse`.
 */
import type { Selector } from "../../resources/index.ts";

type Expression = NonNullable<Selector["matchExpressions"]>[number];

/** In characters. It limits the work, because each requirement is matched against each pod. */
const maxSelectorLength = 4_096;

const key = "[-A-Za-z0-9_./]+";
const setRequirement = new RegExp(`^(${key})\\s+(in|notin)\\s*\\(([^()]*)\\)$`);
const equality = new RegExp(`^(${key})\\s*(==|=|!=)\\s*([-A-Za-z0-9_.]*)$`);
const existence = new RegExp(`^(!?)\\s*(${key})$`);

/** Returns undefined if the selector is invalid, is too long, or would select everything. */
export function parseLabelSelector(text: string): Selector | undefined {
  if (text.length > maxSelectorLength) return undefined;
  const parts = splitRequirements(text).map((part) => part.trim());
  const matchExpressions = parts.map(parseRequirement);
  const read = matchExpressions.filter((it) => it !== undefined);
  return read.length === parts.length ? { matchExpressions: read } : undefined;
}

/** Splits at commas, except inside parentheses, where they separate values. */
function splitRequirements(text: string): string[] {
  const parts: string[] = [];
  let start = 0;
  let inList = false;
  for (let at = 0; at < text.length; at++) {
    if (text[at] === "," && !inList) {
      parts.push(text.slice(start, at));
      start = at + 1;
    } else if (text[at] === "(") {
      inList = true;
    } else if (text[at] === ")") {
      inList = false;
    }
  }
  return [...parts, text.slice(start)];
}

function parseRequirement(text: string): Expression | undefined {
  const ofSet = setRequirement.exec(text);
  if (ofSet !== null) {
    const [, name = "", operator, list = ""] = ofSet;
    const values = list.split(",").map((value) => value.trim());
    return { key: name, operator: operator === "in" ? "In" : "NotIn", values };
  }
  const equal = equality.exec(text);
  if (equal !== null) {
    const [, name = "", operator, value = ""] = equal;
    return { key: name, operator: operator === "!=" ? "NotIn" : "In", values: [value] };
  }
  const exists = existence.exec(text);
  if (exists === null) return undefined;
  const [, not, name = ""] = exists;
  return { key: name, operator: not === "!" ? "DoesNotExist" : "Exists" };
}
