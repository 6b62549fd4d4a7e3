/**
 * A template as one CEL expression of a MutatingAdmissionPolicy: a list of JSON patches.
 * What the API server's form of it asks for, each tried: a patch's value is one typed object, never
 * a list of them; a list is there, be it empty, before members are added, and in the same
 * expression; a map whose values differ in type needs `dyn`.
 * Source: Kubernetes, "Mutating Admission Policy".
 */
import {
  type Condition,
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
import { maxContainers } from "./injection.ts";
import { pointer } from "./json.ts";

/** Variables with what expressions and rules look at. @param pod CEL: a pod or pod template. */
export function podVariables(pod: string) {
  return [
    { name: "labels", expression: `${pod}.?metadata.?labels.orValue({})` },
    { name: "annotations", expression: `${pod}.?metadata.?annotations.orValue({})` },
    { name: "spec", expression: `${pod}.spec` },
  ];
}

/** The variable with the places of the application's containers. */
export const eachVariable = {
  name: "each",
  expression: `[${[...Array(maxContainers).keys()].join(", ")}].filter(i, i < size(object.spec.containers))`,
} as const;

/** Where edits act: an object, and how patches of it are written. */
interface Root {
  /** The object. */
  readonly object: string;
  /** Its type. */
  readonly type: string;
  /** CEL: pointer of what stands below it. */
  readonly pointer: (below: string) => string;
  /** CEL: the step's patch, unless it was done. */
  readonly unlessDone: (step: Step) => string;
}

/** One patch. Both in CEL. */
interface Step {
  /** Whether what it adds is there. */
  readonly isDone: string;
  readonly patch: string;
}

const pod: Root = {
  object: "object",
  type: "Object",
  pointer: (below) => literal(below),
  unlessDone: ({ isDone, patch }) => `(${isDone} ? [] : [${patch}])`,
};

const eachContainer: Root = {
  object: "object.spec.containers[i]",
  type: "Object.spec.containers",
  pointer: (below) => `'/spec/containers/' + string(i) + ${literal(below)}`,
  unlessDone: ({ isDone, patch }) => `variables.each.filter(i, !(${isDone})).map(i, ${patch})`,
};

/** The patches of a template. */
export function patchesInCel(template: Template): string {
  return [
    ...template.container.flatMap((edit) => patchesOf(edit, eachContainer)),
    ...template.pod.flatMap((edit) => patchesOf(edit, pod)),
  ].join("\n+ ");
}

/** Whether a pod has everything that a template adds; there would be no patch. */
export function hasAllInCel(template: Template): string {
  const container = { ...eachContainer, object: "c" };
  const inPod = template.pod.flatMap((edit) => additions(edit, pod));
  const inContainer = template.container.flatMap((edit) => additions(edit, container));
  const done = (steps: readonly Step[]): string => steps.map(({ isDone }) => isDone).join(" && ");
  return `${done(inPod)} && object.spec.containers.all(c, ${done(inContainer)})`;
}

function patchesOf(edit: Edit, root: Root): string[] {
  return [...parents(edit, root), ...additions(edit, root)].map((step) => root.unlessDone(step));
}

/** What an edit's additions stand in, from the outermost on. */
function parents(edit: Edit, root: Root): Step[] {
  const path = pathOf(edit);
  const outer = path.slice(1, -1).map((_, index) => {
    const parent = path.slice(0, index + 2);
    const value = `${[root.type, ...parent].join(".")}{}`;
    return { isDone: isThere(root, parent), patch: patchInCel(root, parent, value) };
  });
  const empty = "map" in edit ? "{}" : "[]";
  return [...outer, { isDone: isThere(root, path), patch: patchInCel(root, path, empty) }];
}

function additions(edit: Edit, root: Root): Step[] {
  const path = pathOf(edit);
  const type = [root.type, ...path].join(".");
  if ("map" in edit) {
    const entries = Object.entries(edit.entries).map(([key, value]) => ({
      isDone: `${literal(key)} in ${found(root, path)}.orValue({})`,
      patch: patchInCel(root, [...path, key], valueInCel(value, type)),
    }));
    const merged = Object.entries(edit.merged ?? {}).map(([key, names]) => {
      const given = `${found(root, path)}[?${literal(key)}].orValue('')`;
      const missing = `[${names.map(literal).join(", ")}].filter(n, !(n in ${given}.split(',')))`;
      const value = `([${given}].filter(v, v != '') + ${missing}).join(',')`;
      return {
        isDone: `(size(${given}) > ${maxMergedLength} || size(${missing}) == 0)`,
        patch: patchInCel(root, [...path, key], value),
      };
    });
    return [...entries, ...merged];
  }
  const { by, isPath, members, first } = edit;
  const list = `${found(root, path)}.orValue([])`;
  return members.map((member) => {
    const value = valueInCel(member, type);
    const isDone =
      by === undefined
        ? `${value} in ${list}`
        : `${list}.exists(m, ${isSame(`m.${by}`, keyOf(member, by), isPath)})`;
    return { isDone, patch: patchInCel(root, [...path, first === true ? 0 : "-"], value) };
  });
}

function pathOf(edit: Edit): readonly string[] {
  return "map" in edit ? edit.map : edit.list;
}

function patchInCel(root: Root, below: readonly (string | number)[], value: string): string {
  return `JSONPatch{op: 'add', path: ${root.pointer(pointer(below))}, value: ${value}}`;
}

/** CEL: whether a field is as a member has it. */
function isSame(field: string, value: string, isPath: boolean | undefined): string {
  return isPath === true ? `${field}.matches('^${value}/*$')` : `${field} == ${literal(value)}`;
}

/** CEL: what stands at a path, optional. */
function found({ object }: Root, [first = "", ...rest]: readonly string[]): string {
  // The first step of a pod (`metadata`, `spec`) is always there; a container's is not.
  const [head, tail] = rest.length === 0 ? [object, [first]] : [`${object}.${first}`, rest];
  return `${head}${tail.map((step) => `.?${step}`).join("")}`;
}

function isThere(root: Root, path: readonly string[]): string {
  return `${found(root, path)}.hasValue()`;
}

/** A value in CEL. @param type of the object that it is, such as `Object.spec.volumes`. */
function valueInCel(value: Value, type: string): string {
  if (typeof value !== "object") return literal(value);
  if (isList(value)) return listInCel(value, type);
  if (!isNode(value)) {
    const fields = Object.entries(value).map(
      ([name, inner]) => `${name}: ${valueInCel(inner, `${type}.${name}`)}`,
    );
    return `${type}{${fields.join(", ")}}`;
  }
  if (value.$ !== "map") return expressionInCel(value);
  const entries = Object.entries(value.entries).map(
    ([key, inner]) => `${literal(key)}: dyn(${valueInCel(inner, type)})`,
  );
  return `{${entries.join(", ")}}`;
}

function listInCel(list: readonly (Value | When)[], type: string): string {
  const parts: string[] = [];
  let run: string[] = [];
  const endRun = (): void => {
    if (run.length > 0) parts.push(`[${run.join(", ")}]`);
    run = [];
  };
  for (const member of list) {
    if (isNode(member) && member.$ === "when") {
      endRun();
      const members = member.members.map((it) => valueInCel(it, type)).join(", ");
      parts.push(`(${conditionInCel(member.condition)} ? [${members}] : [])`);
    } else {
      run.push(valueInCel(member, type));
    }
  }
  endRun();
  return parts.length === 0 ? "[]" : parts.join(" + ");
}

/** A text or number in CEL. */
export function expressionInCel(expression: Expression): string {
  switch (expression.$) {
    case "setting":
      return `params.data.${expression.name}`;
    case "annotation": {
      const otherwise = expressionInCel(expression.otherwise);
      return `variables.annotations[?${literal(expression.name)}].orValue(${otherwise})`;
    }
    case "text": {
      const parts = expression.parts.map((part) =>
        typeof part === "string" ? literal(part) : expressionInCel(part),
      );
      return parts.length === 0 ? "''" : parts.join(" + ");
    }
    case "number":
      return `int(${expressionInCel(expression.of)})`;
    case "sum": {
      const terms = expression.of.map((term) => `quantity(${expressionInCel(term)}).asInteger()`);
      return `[${terms.join(" + ")}].map(n, n % 1048576 == 0 ? string(n / 1048576) + 'Mi' : string(n))[0]`;
    }
    case "first-container":
      return "object.spec.containers[0].name";
  }
}

function conditionInCel(condition: Condition): string {
  if ("annotation" in condition) return `${literal(condition.annotation)} in variables.annotations`;
  const value = `params.data.${condition.setting}`;
  return "is" in condition ? `${value} == ${literal(condition.is)}` : `${value} != ''`;
}

/** A text, number or truth in CEL. */
export function literal(value: string | number | boolean): string {
  if (typeof value !== "string") return String(value);
  const escaped = value.replaceAll(/[\\']/g, (it) => `\\${it}`).replaceAll("\n", "\\n");
  return `'${escaped}'`;
}
