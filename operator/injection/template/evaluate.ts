/** Evaluates a template for one pod. Returns the additions and the resulting pod. */
import { quantityBytes } from "../../../resources/index.ts";
import { applyAddition, type Addition } from "./addition.ts";
import {
  type Condition,
  defaultGraceSeconds,
  type Edit,
  type Expression,
  isList,
  isNode,
  keyOf,
  maxMergedLength,
  type Template,
  type Value,
  type When,
} from "./template.ts";
import { at, type Json, listAt, type Path, stringsAt } from "../json.ts";
import { type InjectionSettings, settingOf } from "../settings.ts";

/** The inputs of a template or a rule. */
export interface Context {
  readonly pod: Json;
  readonly settings: InjectionSettings;
}

export interface Evaluation {
  /** In the order in which they apply. Empty if the pod already has everything. */
  readonly additions: readonly Addition[];
  readonly pod: Json;
}

/** Applies a template. Each edit sees what earlier edits have added. */
export function evaluate(template: Template, context: Context): Evaluation {
  const additions: Addition[] = [];
  const own = new WeakSet<object>();
  let { pod } = context;
  const add = (addition: Addition): void => {
    additions.push(addition);
    pod = applyAddition(pod, addition, own);
  };
  const edit = (edits: readonly Edit[], root: Path): void => {
    for (const each of edits) {
      const path = [...root, ...("map" in each ? each.map : each.list)];
      for (const parent of path.keys()) {
        const parentPath = path.slice(0, parent);
        if (at(pod, parentPath) === undefined) add({ at: parentPath, value: {} });
      }
      if (at(pod, path) === undefined) add({ at: path, value: "map" in each ? {} : [] });
      for (const addition of missingAdditions(each, at(pod, path), context)) {
        add({ ...addition, at: [...path, ...addition.at] });
      }
    }
  };
  for (const index of listAt(pod, ["spec", "containers"]).keys()) {
    edit(template.container, ["spec", "containers", index]);
  }
  edit(template.pod, []);
  return { additions, pod };
}

/** The parts of an edit that its map or list lacks. Paths are relative to that map or list. */
function missingAdditions(edit: Edit, existing: Json | undefined, context: Context): Addition[] {
  if ("map" in edit) {
    const entries = Object.entries(edit.entries)
      .filter(([key]) => at(existing, [key]) === undefined)
      .map(([key, value]) => ({ at: [key], value: evaluateValue(value, context) }));
    const merged = Object.entries(edit.merged ?? {}).flatMap(([key, names]) => {
      const given = at(existing, [key]) ?? "";
      if (typeof given !== "string" || given.length > maxMergedLength) return [];
      const present = given === "" ? [] : given.split(",");
      const absent = names.filter((name) => !present.includes(name));
      return absent.length === 0 ? [] : [{ at: [key], value: [...present, ...absent].join(",") }];
    });
    return [...entries, ...merged];
  }
  const { by, isPath, members, first, ifAnnotated: annotation } = edit;
  if (annotation !== undefined && !holds({ annotation }, context)) return [];
  // The lookbehind avoids backtracking: a long run of slashes inside a path would take hours.
  const normalize = (it: Json | undefined): Json | undefined =>
    isPath === true && typeof it === "string" ? it.replace(/(?<!\/)\/+$/, "") : it;
  const list = listAt(existing, []);
  const known = new Set<unknown>(
    by === undefined ? list : list.map((it) => normalize(at(it, [by]))),
  );
  return members
    .filter((member) => !known.has(by === undefined ? member : keyOf(member, by)))
    .map((member) => ({ at: [first === true ? 0 : "-"], value: evaluateValue(member, context) }));
}

export function evaluateValue(value: Value, context: Context): Json {
  if (typeof value !== "object") return value;
  if (isList(value)) return value.flatMap((member) => evaluateMembers(member, context));
  if (!isNode(value)) return evaluateFields(value, context);
  return value.$ === "map"
    ? evaluateFields(value.entries, context)
    : evaluateExpression(value, context);
}

function evaluateFields(fields: Readonly<Record<string, Value>>, context: Context): Json {
  const entries = Object.entries(fields);
  return Object.fromEntries(entries.map(([name, value]) => [name, evaluateValue(value, context)]));
}

function evaluateMembers(member: Value | When, context: Context): readonly Json[] {
  if (!isNode(member) || member.$ !== "when") return [evaluateValue(member, context)];
  if (!holds(member.condition, context)) return [];
  return member.members.map((it) => evaluateValue(it, context));
}

export function evaluateExpression(expression: Expression, context: Context): string | number {
  const evaluateString = (part: string | Expression): string =>
    typeof part === "string" ? part : String(evaluateExpression(part, context));
  switch (expression.$) {
    case "setting":
      return settingOf(context.settings, expression.name);
    case "annotation": {
      const given = annotationsOf(context).get(expression.name);
      return given ?? evaluateExpression(expression.otherwise, context);
    }
    case "text":
      return expression.parts.map(evaluateString).join("");
    case "number":
      return Number(evaluateString(expression.of));
    case "sum": {
      const bytes = expression.of.reduce(
        (total, term) => total + quantityBytes(evaluateString(term)),
        0,
      );
      return bytes % mebibyte === 0 ? `${String(bytes / mebibyte)}Mi` : String(bytes);
    }
    case "first-container": {
      const name = at(context.pod, ["spec", "containers", 0, "name"]);
      return typeof name === "string" ? name.slice(0, maxNameLength) : "";
    }
    case "grace-seconds": {
      const seconds = at(context.pod, ["spec", "terminationGracePeriodSeconds"]);
      return String(typeof seconds === "number" ? seconds : defaultGraceSeconds);
    }
  }
}

/**
 * The API server refuses longer container names. We truncate because anybody can send one to the
 * webhook, and a response that is not read stays in memory.
 */
const maxNameLength = 63;

const mebibyte = 2 ** 20;

function holds(condition: Condition, context: Context): boolean {
  if ("annotation" in condition) return annotationsOf(context).has(condition.annotation);
  const value = settingOf(context.settings, condition.setting);
  return "is" in condition ? value === condition.is : value !== "";
}

function annotationsOf({ pod }: Context): ReadonlyMap<string, string> {
  return stringsAt(pod, ["metadata", "annotations"]);
}
