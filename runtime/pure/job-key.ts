/** Validates the keys and kinds of jobs. All APIs share these checks. */

/** Unicode characters, not bytes. */
export const maxKeyLength = 256;

/** @returns an error message, or undefined for a valid or absent key. */
export function validateKey(name: string, key: string | undefined): string | undefined {
  if (key === undefined) return undefined;
  // A header cannot carry ASCII control characters, and a lone surrogate has no UTF-8 encoding.
  if (/[^ -~\x80-\ud7ff\ue000-\u{10ffff}]/u.test(key)) {
    return `${name} has a control character or half of a surrogate pair. Remove it.`;
  }
  const { length } = key.replaceAll(/[\u{10000}-\u{10ffff}]/gu, "_");
  if (length > 0 && length <= maxKeyLength) return undefined;
  return `${name} has ${length} characters. It must have 1 to ${maxKeyLength}.`;
}

/** A kind stands in headers and in the labels of metrics, so it has few characters. */
export const kindForm = { pattern: /^[-\w.:/]{1,64}$/, maxLength: 64 } as const;

/** @returns an error message, or undefined for a valid or absent kind. */
export function validateKind(kind: string | undefined): string | undefined {
  if (kind === undefined || kindForm.pattern.test(kind)) return undefined;
  const shown = JSON.stringify(kind.slice(0, 80).toWellFormed());
  return `kind is ${shown}. Use 1 to ${kindForm.maxLength} characters: letters, digits and _-.:/`;
}
