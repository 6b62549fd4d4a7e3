/**
 * JSON whose integers retain all their digits, for the details of an error. `JSON.parse` rounds
 * integers beyond 2^53, which clients in other languages write as plain numbers.
 */

/** Not in TypeScript's library yet. Source: tc39.es/proposal-json-parse-with-source. */
export const sourceJson = JSON as unknown as {
  parse(
    text: string,
    reviver: (key: string, value: unknown, context: { readonly source?: string }) => unknown,
  ): unknown;
  rawJSON(text: string): unknown;
};

/** A 64-bit integer has at most 20 digits. */
const longInteger = /^-?[1-9][0-9]{15,19}$/;
const mayHaveLongInteger = /(?:^|[\s:,[])-?[0-9]{16}/;

/**
 * Parses JSON. An integer of up to 20 digits that is not a safe integer becomes a bigint.
 * @throws {SyntaxError} like `JSON.parse`.
 */
export function parseExactJson(text: string): unknown {
  // A reviver makes parsing ten times slower.
  if (!mayHaveLongInteger.test(text)) return JSON.parse(text);
  return sourceJson.parse(text, (_key, value, { source = "" }) =>
    longInteger.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value,
  );
}

/** The inverse of `parseExactJson`. */
export function formatExactJson(value: unknown, indent?: number): string {
  return JSON.stringify(
    value,
    (_key, part: unknown) => (typeof part === "bigint" ? sourceJson.rawJSON(String(part)) : part),
    indent,
  );
}
