/** Building blocks for validating a configuration. Each returns the first problem that it finds. */

/** A problem in a configuration. */
export interface ConfigFailure {
  /** The path of the field in JSON names. Empty for the whole configuration. */
  readonly fieldPath: string;
  /** The value that was found, truncated. */
  readonly value?: string;
  /** The limit or pattern that the value violates. */
  readonly allowed?: string;
  /** One clause without a full stop. */
  readonly rule: string;
  /** The line in the YAML text, counted from 1. */
  readonly line?: number;
}

/** Validates the item at a path. Returns undefined if it is valid. */
export type Check<T> = (item: T, path: string) => ConfigFailure | undefined;

/** Checks how many entries a list has. */
export function checkCount(
  path: string,
  list: readonly unknown[],
  max: number,
): ConfigFailure | undefined {
  return list.length > max
    ? failureOf(path, "has too many entries", String(list.length), String(max))
    : undefined;
}

/** Checks the length of a list, each of its entries, and that their names are unique. */
export function checkUnique<T>(
  path: string,
  list: readonly T[],
  max: number,
  rules: { nameOf: (item: T) => string; nameField: string; check: Check<T> },
): ConfigFailure | undefined {
  const tooMany = checkCount(path, list, max);
  if (tooMany !== undefined) return tooMany;
  const seen = new Set<string>();
  for (const [index, item] of list.entries()) {
    const at = `${path}[${index}]`;
    const failure = rules.check(item, at);
    if (failure !== undefined) {
      return failure;
    }
    const name = rules.nameOf(item);
    if (seen.has(name)) {
      return failureOf(`${at}.${rules.nameField}`, "stands twice", name);
    }
    seen.add(name);
  }
  return undefined;
}

/** Checks that a string is present and matches a pattern. */
export function checkName(path: string, value: string, pattern: RegExp): ConfigFailure | undefined {
  if (value === "") {
    return failureOf(path, "is missing", undefined, pattern.source);
  }
  return pattern.test(value)
    ? undefined
    : failureOf(path, "does not match", value.slice(0, 100), pattern.source);
}

export function failureOf(
  fieldPath: string,
  rule: string,
  value?: string,
  allowed?: string,
): ConfigFailure {
  return {
    fieldPath,
    rule,
    value,
    allowed,
  };
}
