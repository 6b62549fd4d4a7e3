/**
 * A name or a key, with a sign for each character that a browser would not show: "shop␣". A single
 * space between two words stays, and so do the joiners of Persian and of emojis.
 */
export function exactName(name: string): string {
  return name.replaceAll(/[\p{Z}\p{Cc}\p{Cf}␣]/gu, (character, at: number) => {
    const around = (name[at - 1] ?? " ") + (name[at + 1] ?? " ");
    if (character === " ") return /\s/.test(around) ? "␣" : " ";
    if (/\p{Join_Control}/u.test(character) && !/[ -~\p{Cf}]/u.test(around)) return character;
    return `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`;
  });
}
