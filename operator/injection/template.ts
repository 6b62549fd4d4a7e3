/**
 * What an injection is written in: plain data whose leaves may depend on the settings and on the
 * pod. Rendered twice, as CEL (`cel.ts`) and as JSON (`evaluate.ts`).
 */
import type { SettingName } from "./settings.ts";

/** A text or number that depends on the settings or the pod. */
export type Expression =
  /** A setting as it stands. */
  | { readonly $: "setting"; readonly name: SettingName }
  /** An annotation of the pod, or something else where it has none. */
  | { readonly $: "annotation"; readonly name: string; readonly otherwise: Expression }
  /** Texts behind each other. */
  | { readonly $: "text"; readonly parts: readonly (string | Expression)[] }
  /** A text of digits as a number. */
  | { readonly $: "number"; readonly of: Expression }
  /** A sum of amounts of bytes, as such an amount. */
  | { readonly $: "sum"; readonly of: readonly Expression[] }
  /** Name of the pod's first container. */
  | { readonly $: "first-container" };

/** Whether something is there at all. */
export type Condition =
  | { readonly annotation: string }
  /** The setting is not empty. */
  | { readonly setting: SettingName }
  /** The setting has this value. */
  | { readonly setting: SettingName; readonly is: string };

/** A map with free keys, such as labels: not an object with fields. */
export interface FreeMap {
  readonly $: "map";
  readonly entries: Readonly<Record<string, Value>>;
}

/** Members of a list that are there under a condition. */
export interface When {
  readonly $: "when";
  readonly condition: Condition;
  readonly members: readonly Value[];
}

/** An object of the API with its fields. */
export interface Fields {
  readonly [field: string]: Value;
}

/** Anything that a manifest holds. */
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

/** A change of an object that looks first: what is there already stays as it is. */
export type Edit =
  /** Entries of a map, each unless there is one of its key. */
  | {
      readonly map: readonly string[];
      readonly entries: Readonly<Record<string, Value>>;
      /** Entries whose values are comma-separated names: the missing names are appended. */
      readonly merged?: Readonly<Record<string, readonly string[]>>;
    }
  /** Members of a list, each unless it is there. */
  | {
      readonly list: readonly string[];
      /** Field by which members are the same; absent: the whole. */
      readonly by?: string;
      /** That field is a path of files: slashes at its end mean nothing. */
      readonly isPath?: true;
      readonly members: readonly Value[];
      /** Put in front in the place of at the end. */
      readonly first?: true;
    };

/** Everything that is done to a pod. */
export interface Template {
  /** Paths begin at the pod. */
  readonly pod: readonly Edit[];
  /** For each container of the application; paths begin at it. */
  readonly container: readonly Edit[];
}

/** Whether a value is no plain data. */
export function isNode(value: Value | When): value is Expression | FreeMap | When {
  return typeof value === "object" && "$" in value;
}

/** Whether a value is a list. */
export function isList(value: Value): value is readonly (Value | When)[] {
  return Array.isArray(value);
}

/** Value of the field by which a member is known; a template gives it as a text. */
export function keyOf(member: Value, by: string): string {
  const isFields = typeof member === "object" && !isList(member) && !isNode(member);
  const key = isFields ? member[by] : undefined;
  if (typeof key === "string") return key;
  throw new TypeError(`a member without ${by} as a text cannot be looked for`);
}
