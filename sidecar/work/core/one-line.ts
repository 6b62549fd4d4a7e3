/**
 * Makes a string from another program safe to show within a line. Replaces control characters with
 * spaces, and truncates it with an ellipsis after `maxLength` characters.
 */
export function oneLine(text: string, maxLength: number): string {
  const line = text.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]+/gu, " ").trim();
  return line.length <= maxLength ? line : `${line.slice(0, maxLength).toWellFormed()}…`;
}
