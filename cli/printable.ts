/**
 * Escapes control characters for a terminal. Parts of the output come from sidecars and
 * applications, which could otherwise move the cursor and overwrite other output. The escapes are
 * those of JSON, so JSON output keeps its meaning.
 */
export function printable(text: string): string {
  return text.replaceAll(/[^\P{Cc}\n\t]|\p{Bidi_Control}/gu, escaped);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** Quotes an argument of a command that users paste into a shell. */
export function shellWord(text: string): string {
  return /^[-\w.:/@]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
