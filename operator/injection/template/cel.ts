/**
 * Renders a template as one CEL expression of a MutatingAdmissionPolicy: a list of JSON patches.
 *
 * The API server has these requirements, each found by experiment:
 * - The value of a patch is one typed object, never a list of objects.
 * - A list must exist before members are added. If it is missing, the same expression must create
 *   it.
 * - A map whose values have different types needs `dyn`.
 *
 * Source: Kubernetes, "Mutating Admission Policy".
 */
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
import { maxContainers } from "./injection.ts";
import { pointer } from "../json.ts";

/**
 * The policy variables that expressions and rules read.
 * @param pod CEL for a pod or a pod template.
 */
export function podVariables(pod: string) {
  return [
    { name: "labels", expression: `${pod}.?metadata.?labels.orValue({})` },
    { name: "annotations", expression: `${pod}.?metadata.?annotations.orValue({})` },
    { name: "spec", expression: `${pod}.spec` },
  ];
}

/** The policy variable with the indexes of the application's containers. */
export const eachVariable = {
  name: "each",
  expression: `[${[...Array(maxContainers).keys()].join(", ")}].filter(i, i < size(object.spec.containers))`,
} as const;

/** The object that edits apply to, and how its patches are written. */
interface Root {
  /** CEL for the object. */
  readonly object: string;
  /** The object's CEL type. */
  readonly type: string;
  /** Returns CEL for the JSON Pointer of a path below the object. */
  readonly pointer: (below: string) => string;
  /** Returns CEL for the step's patch, or for no patch if the step is already done. */
  readonly unlessDone: (step: Step) => string;
}

/** One patch. Both fields are CEL. */
interface Step {
  /** Whether the value that the patch adds already exists. */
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

export function patchesInCel(template: Template): string {
  return [
    ...template.container.flatMap((edit) => patchesOf(edit, eachContainer)),
    ...template.pod.flatMap((edit) => patchesOf(edit, pod)),
  ].join("\n+ ");
}

/** CEL: whether a pod already has everything that the template adds. */
export function hasAllInCel(template: Template): string {
  const container = { ...eachContainer, object: "c" };
  const inPod = template.pod.flatMap((edit) => additionSteps(edit, pod));
  const inContainer = template.container.flatMap((edit) => additionSteps(edit, container));
  const done = (steps: readonly Step[]): string => steps.map(({ isDone }) => isDone).join(" && ");
  return `${done(inPod)} && object.spec.containers.all(c, ${done(inContainer)})`;
}

function patchesOf(edit: Edit, root: Root): string[] {
  return [...parentSteps(edit, root), ...additionSteps(edit, root)].map((step) =>
    root.unlessDone(step),
  );
}

/** The steps that create an edit's map or list and its missing parents, outermost first. */
function parentSteps(edit: Edit, root: Root): Step[] {
  // All steps look at the pod as it came, so a second one would empty the list again.
  if ("ifAnnotated" in edit) return [];
  const path = pathOf(edit);
  const outer = path.slice(1, -1).map((_, index) => {
    const parent = path.slice(0, index + 2);
    const value = `${[root.type, ...parent].join(".")}{}`;
    return { isDone: existsAt(root, parent), patch: patchInCel(root, parent, value) };
  });
  const empty = "map" in edit ? "{}" : "[]";
  return [...outer, { isDone: existsAt(root, path), patch: patchInCel(root, path, empty) }];
}

function additionSteps(edit: Edit, root: Root): Step[] {
  const path = pathOf(edit);
  const type = [root.type, ...path].join(".");
  if ("map" in edit) {
    const entries = Object.entries(edit.entries).map(([key, value]) => ({
      isDone: `${literal(key)} in ${optionalAt(root, path)}.orValue({})`,
      patch: patchInCel(root, [...path, key], valueInCel(value, type)),
    }));
    const merged = Object.entries(edit.merged ?? {}).map(([key, names]) => {
      const given = `${optionalAt(root, path)}[?${literal(key)}].orValue('')`;
      const missing = `[${names.map(literal).join(", ")}].filter(n, !(n in ${given}.split(',')))`;
      const value = `([${given}].filter(v, v != '') + ${missing}).join(',')`;
      return {
        isDone: `(size(${given}) > ${maxMergedLength} || size(${missing}) == 0)`,
        patch: patchInCel(root, [...path, key], value),
      };
    });
    return [...entries, ...merged];
  }
  const { by, isPath, members, first, ifAnnotated: annotation } = edit;
  const list = `${optionalAt(root, path)}.orValue([])`;
  return members.map((member) => {
    const value = valueInCel(member, type);
    const isThere =
      by === undefined
        ? `${value} in ${list}`
        : `${list}.exists(m, ${isSame(`m.${by}`, keyOf(member, by), isPath)})`;
    // A match condition uses this too, and has no variables.
    const isAsked = `${literal(annotation ?? "")} in object.metadata.?annotations.orValue({})`;
    const isDone = annotation ? `(!(${isAsked}) || ${isThere})` : isThere;
    return { isDone, patch: patchInCel(root, [...path, first === true ? 0 : "-"], value) };
  });
}

function pathOf(edit: Edit): readonly string[] {
  return "map" in edit ? edit.map : edit.list;
}

function patchInCel(root: Root, below: readonly (string | number)[], value: string): string {
  return `JSONPatch{op: 'add', path: ${root.pointer(pointer(below))}, value: ${value}}`;
}

/** CEL: whether a field equals a member's key. Paths are compared without trailing slashes. */
function isSame(field: string, value: string, isPath: boolean | undefined): string {
  return isPath === true ? `${field}.matches('^${value}/*$')` : `${field} == ${literal(value)}`;
}

/** CEL: the optional value at a path. */
function optionalAt({ object }: Root, [first = "", ...rest]: readonly string[]): string {
  // A pod always has its first step (`metadata`, `spec`). A container may lack it.
  const [head, tail] = rest.length === 0 ? [object, [first]] : [`${object}.${first}`, rest];
  return `${head}${tail.map((step) => `.?${step}`).join("")}`;
}

function existsAt(root: Root, path: readonly string[]): string {
  return `${optionalAt(root, path)}.hasValue()`;
}

/** @param type The CEL type of the value if it is an object, such as `Object.spec.volumes`. */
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
    case "grace-seconds":
      return `string(object.spec.?terminationGracePeriodSeconds.orValue(${defaultGraceSeconds}))`;
  }
}

function conditionInCel(condition: Condition): string {
  if ("annotation" in condition) return `${literal(condition.annotation)} in variables.annotations`;
  const value = `params.data.${condition.setting}`;
  return "is" in condition ? `${value} == ${literal(condition.is)}` : `${value} != ''`;
}

/** A CEL literal. */
export function literal(value: string | number | boolean): string {
  if (typeof value !== "string") return String(value);
  const escaped = value.replaceAll(/[\\']/g, (it) => `\\${it}`).replaceAll("\n", "\\n");
  return `'${escaped}'`;
}
