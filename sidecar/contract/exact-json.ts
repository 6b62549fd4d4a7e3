/**
 * JSON whose whole numbers keep all their digits, for the details of an error. `JSON.parse` rounds
 * those beyond 2^53, which clients outside JavaScript write as numbers.
 */

/** Not in TypeScript's library yet. Source: tc39.es/proposal-json-parse-with-source. */
const sourceJson = JSON as unknown as {
  parse(
    text: string,
    reviver: (key: string, value: unknown, context: { readonly source?: string }) => unknown,
  ): unknown;
  rawJSON(text: string): unknown;
};

/** The longest whole number of 64 bits has 20 digits. */
const wholeNumber = /^-?[1-9][0-9]{15,19}$/;
const mayHoldOne = /(?:^|[\s:,[])-?[0-9]{16}/;

/**
 * @returns the value of a JSON text, with a bigint for each whole number of up to 20 digits that a
 *   double cannot tell from its neighbours.
 * @throws {SyntaxError} as `JSON.parse` does.
 */
export function parseExactJson(text: string): unknown {
  // A reviver makes parsing ten times slower.
  if (!mayHoldOne.test(text)) return JSON.parse(text);
  return sourceJson.parse(text, (_key, value, { source = "" }) =>
    wholeNumber.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value,
  );
}

/** The text of a value of `parseExactJson`. */
export function exactJsonText(value: unknown): string {
  return JSON.stringify(value, (_key, part: unknown) =>
    typeof part === "bigint" ? sourceJson.rawJSON(String(part)) : part,
  );
}
