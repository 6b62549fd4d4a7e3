import { stripVTControlCharacters } from "node:util";

const maxCharacters = 200;

/**
 * Stack frames are indented. Node ends a crash with its version, and an error object with a brace.
 */
const decoration = /^(\s|$|\^|[\]})]|Node\.js v\d)/;

/**
 * Returns a line of standard error without colours and truncated, or undefined if it is a stack
 * frame or decoration. The last such line of a crash usually gives its cause.
 */
export function informativeLine(written: string): string | undefined {
  const line = stripVTControlCharacters(written);
  if (decoration.test(line)) return undefined;
  return line.length <= maxCharacters ? line : `${line.slice(0, maxCharacters - 1)}…`;
}
