import { distance } from "fastest-levenshtein";

/** These limit the work for one suggestion: thousands of resources may each need one. */
const maxCandidates = 256;
const maxNameLength = 128;

const maxEdits = 2;

/**
 * The known name that a mistyped one most likely means. Returns undefined if every candidate needs
 * more than 2 edits, or edits in more than a third of its characters.
 */
export function nearestName(name: string, known: readonly string[]): string | undefined {
  if (name.length > maxNameLength) return undefined;
  const candidates = known.filter(({ length }) => Math.abs(length - name.length) <= maxEdits);
  let best: { readonly name: string; readonly edits: number } | undefined;
  for (const candidate of candidates.slice(0, maxCandidates)) {
    const edits = editsBetween(name.toLowerCase(), candidate.toLowerCase());
    const isNear = edits <= maxEdits && edits * 3 <= Math.max(name.length, candidate.length);
    if (isNear && edits < (best?.edits ?? Infinity)) best = { name: candidate, edits };
  }
  return best?.name;
}

/** The Levenshtein distance, except that a swap at the first difference (`prot`) is one edit. */
function editsBetween(from: string, to: string): number {
  let at = 0;
  while (at < from.length && from[at] === to[at]) at += 1;
  const swapped = from.slice(0, at) + from.charAt(at + 1) + from.charAt(at) + from.slice(at + 2);
  return Math.min(distance(from, to), 1 + distance(swapped, to));
}
