/** Guards for values of an unknown type, such as parsed JSON, errors and a library's objects. */

/** Whether the value is an object, and not an array. */
export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns `value[name]`, or undefined if the value is null or undefined. */
export function propertyOf(value: unknown, name: PropertyKey): unknown {
  return (value as Record<PropertyKey, unknown> | null | undefined)?.[name];
}
