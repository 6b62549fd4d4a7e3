/**
 * Rules that a schema's types and ranges cannot express. Each is checked twice: by zod for
 * `spillway up`, and in CEL by the API server. Both use the same message.
 *
 * The API server estimates a rule's cost from the lengths that the schema allows, and refuses a CRD
 * whose rules could cost too much. A `messageExpression` that converts a number to a string always
 * exceeds that budget, so messages are constant.
 */
/** The parts of a refusal that do not depend on the field or its value. */
export interface RuleMessage {
  /** The problem, as a clause that follows the field's name. */
  readonly problem: string;
  /** The allowed values. */
  readonly bound?: string;
  /** The remedy, as a sentence. */
  readonly remedy: string;
}

/** One entry of `x-kubernetes-validations`. */
export interface CelRule {
  readonly rule: string;
  readonly message: string;
  /** The field to report, relative to the rule's position. By default, that position itself. */
  readonly fieldPath?: string;
}

/**
 * Builds a rule for the API server. The message omits the limit if the remedy repeats it.
 * @param field The field to report, relative to the rule's position.
 */
export function celRule(rule: string, parts: RuleMessage, field?: string): CelRule {
  const { problem, bound, remedy } = parts;
  const omitsBound = bound === undefined || remedy.includes(bound);
  const message = `${problem}${omitsBound ? "" : ` (allowed: ${bound})`}. ${remedy}`;
  return { rule, message, ...(field === undefined ? {} : { fieldPath: `.${field}` }) };
}

/** The rule for a field that cannot be changed. */
export const immutable = celRule("self == oldSelf", {
  problem: "cannot be changed",
  remedy: "Create a resource with another name, and delete this one when its work is done.",
});

/** The same message as options for a zod refinement. */
export function refusedWith({ problem, bound, remedy }: RuleMessage) {
  return { error: problem, params: { remedy, ...(bound === undefined ? {} : { bound }) } };
}

/**
 * The message for a map with too many entries.
 * @param noun What the entries are, in the plural.
 */
export function tooMany(maxEntries: number, noun: string): RuleMessage {
  return {
    problem: "has too many entries",
    bound: String(maxEntries),
    remedy: `Keep ${maxEntries} ${noun} or fewer.`,
  };
}

export const sameNames: RuleMessage = {
  problem: "has a name twice",
  remedy: "Give each its own name.",
};

/** The rule for a list whose members must have different names. */
export const uniqueNames = celRule("self.all(a, self.exists_one(b, b.name == a.name))", sameNames);

/** The same rule for zod. */
export function hasUniqueNames(all: readonly { readonly name: string }[]): boolean {
  return new Set(all.map(({ name }) => name)).size === all.length;
}

/**
 * The schema keyword for a default that depends on another field, and which the API server
 * therefore cannot fill in. Its member `otherwise` is the usual value.
 */
export const dependentDefaultKeyword = "x-dependent-default";
