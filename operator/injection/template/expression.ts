/** Constructors for the template nodes that `template.ts` defines. */
import type { SettingName } from "../settings.ts";
import type { Condition, Expression, FreeMap, Value, When } from "./template.ts";

export const setting = (name: SettingName): Expression => ({ $: "setting", name });

/** An annotation of the pod, or `otherwise` if the pod does not have it. */
export const annotation = (name: string, otherwise: Expression): Expression => ({
  $: "annotation",
  name,
  otherwise,
});

/** String concatenation. */
export const text = (...parts: readonly (string | Expression)[]): Expression => ({
  $: "text",
  parts,
});

/** Parses a string of digits. */
export const number = (of: Expression): Expression => ({ $: "number", of });

/** The sum of byte quantities. */
export const sum = (...of: readonly Expression[]): Expression => ({ $: "sum", of });

/** A map with arbitrary keys. */
export const map = (entries: Readonly<Record<string, Value>>): FreeMap => ({ $: "map", entries });

/** List members that are included only if the condition holds. */
export const when = (condition: Condition, ...members: readonly Value[]): When => ({
  $: "when",
  condition,
  members,
});
