/**
 * The template language of injection: plain data whose leaves may depend on the settings and on the
 * pod. `cel.ts` renders it as CEL, and `evaluate.ts` as JSON.
 */
import type { SettingName } from "../settings.ts";

/** A string or number that depends on the settings or the pod. */
export type Expression =
  | { readonly $: "setting"; readonly name: SettingName }
  /** An annotation of the pod, or `otherwise` if the pod does not have it. */
  | { readonly $: "annotation"; readonly name: string; readonly otherwise: Expression }
  /** String concatenation. */
  | { readonly $: "text"; readonly parts: readonly (string | Expression)[] }
  /** A string of digits, parsed. */
  | { readonly $: "number"; readonly of: Expression }
  /** The sum of byte quantities, as a quantity. */
  | { readonly $: "sum"; readonly of: readonly Expression[] }
  /** The name of the pod's first container. */
  | { readonly $: "first-container" }
  /** The pod's `terminationGracePeriodSeconds`, as a string. */
  | { readonly $: "grace-seconds" };

/** The API server gives this grace period to a pod that names none. */
export const defaultGraceSeconds = 30;

/** The condition of a `When`. The first variant holds if the pod has the annotation. */
export type Condition =
  | { readonly annotation: string }
  /** The setting is not empty. */
  | { readonly setting: SettingName }
  /** The setting has this value. */
  | { readonly setting: SettingName; readonly is: string };

/** A map with arbitrary keys, such as labels. CEL distinguishes it from an object with fields. */
export interface FreeMap {
  readonly $: "map";
  readonly entries: Readonly<Record<string, Value>>;
}

/** List members that are included only if the condition holds. */
export interface When {
  readonly $: "when";
  readonly condition: Condition;
  readonly members: readonly Value[];
}

/** An object of the Kubernetes API. */
export interface Fields {
  readonly [field: string]: Value;
}

export type Value =
  | string
  | number
  | boolean
  | Expression
  | FreeMap
  | Fields
  | readonly (Value | When)[];

/**
 * A comma-separated value with more characters is left as it is. The webhook's response repeats the
 * value, and a stranger could otherwise have it buffer megabytes for each unread response.
 */
export const maxMergedLength = 2_048;

/** An idempotent change: it adds only what is missing. */
export type Edit =
  /** Adds each entry whose key the map lacks. */
  | {
      readonly map: readonly string[];
      readonly entries: Readonly<Record<string, Value>>;
      /** Entries whose values are comma-separated names: the missing names are appended. */
      readonly merged?: Readonly<Record<string, readonly string[]>>;
    }
  /** Adds each member that the list lacks. */
  | {
      readonly list: readonly string[];
      /** The field that identifies a member. If absent, whole members are compared. */
      readonly by?: string;
      /** That field is a file path, so trailing slashes are ignored. */
      readonly isPath?: true;
      readonly members: readonly Value[];
      /** Prepends instead of appending. */
      readonly first?: true;
      /** Only a pod with this annotation gets the members. An earlier edit must make the list. */
      readonly ifAnnotated?: string;
    };

/** All edits of a pod. */
export interface Template {
  /** Paths are relative to the pod. */
  readonly pod: readonly Edit[];
  /** Applied to each application container. Paths are relative to the container. */
  readonly container: readonly Edit[];
}

/** Whether a value is a template node rather than plain data. */
export function isNode(value: Value | When): value is Expression | FreeMap | When {
  return typeof value === "object" && "$" in value;
}

export function isList(value: Value): value is readonly (Value | When)[] {
  return Array.isArray(value);
}

/** The value of the field that identifies a member. It must be a constant string. */
export function keyOf(member: Value, by: string): string {
  const isFields = typeof member === "object" && !isList(member) && !isNode(member);
  const key = isFields ? member[by] : undefined;
  if (typeof key === "string") return key;
  throw new TypeError(`a member without ${by} as a text cannot be looked for`);
}
