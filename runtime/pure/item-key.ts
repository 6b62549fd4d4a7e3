/** The rule for an idempotency key, an ordering key and a submitter, wherever they enter. */

/** Unicode characters, not bytes. */
export const maxKeyLength = 256;

/** @returns the sentences of a refusal, or undefined for a valid or absent key. */
export function keyFault(name: string, key: string | undefined): string | undefined {
  if (key === undefined) return undefined;
  // No header can carry the control characters of ASCII. Half of a surrogate pair has no UTF-8.
  if (/[^ -~\x80-\ud7ff\ue000-\u{10ffff}]/u.test(key)) {
    return `${name} has a control character or half of a surrogate pair. Remove it.`;
  }
  const { length } = key.replaceAll(/[\u{10000}-\u{10ffff}]/gu, "_");
  if (length > 0 && length <= maxKeyLength) return undefined;
  return `${name} has ${length} characters. It must have 1 to ${maxKeyLength}.`;
}
