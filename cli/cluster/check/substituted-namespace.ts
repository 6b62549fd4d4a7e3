import { hashOf } from "./canonical-hash.ts";

/**
 * Detects an object that is as expected, except that it was installed for an operator in another
 * namespace.
 * @returns The namespace that replaces `ours` in `found`. Undefined if nothing differs, or more
 *   does.
 */
export function substitutedNamespace(
  expected: unknown,
  found: unknown,
  ours: string,
): string | undefined {
  const names = new Set(differences(expected, found, ours));
  const [name] = names;
  return names.size === 1 ? name : undefined;
}

/** For each difference, the name that replaces `ours`, or undefined if it is another difference. */
function differences(expected: unknown, found: unknown, ours: string): (string | undefined)[] {
  if (hashOf(expected) === hashOf(found)) return [];
  if (typeof expected === "string" && typeof found === "string") {
    return [nameIn(expected, found, ours)];
  }
  const left = fieldsOf(expected);
  const right = fieldsOf(found);
  if (left === undefined || right === undefined) return [undefined];
  const names = new Set([...Object.keys(left), ...Object.keys(right)]);
  return [...names].flatMap((name) => differences(left[name], right[name], ours));
}

function nameIn(expected: string, found: string, ours: string): string | undefined {
  const parts = expected.split(ours).map((part) => RegExp.escape(part));
  const pattern = new RegExp(`^${parts.join("([-a-z0-9]{1,63})")}$`);
  const names = new Set(pattern.exec(found)?.slice(1));
  const [name] = names;
  return names.size === 1 ? name : undefined;
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> | undefined {
  return typeof value === "object" && value !== null ? { ...value } : undefined;
}
