/** The limit of the stack trace that travels with a failed attempt, in characters. */
export const maxStackLength = 4_096;

const gap = "\n…\n";

/**
 * Shortens a stack trace by leaving out its middle. JavaScript and Java put the innermost frame
 * first, and Python puts it last.
 */
export function shortenStack(stack: string, maxLength = maxStackLength): string {
  if (stack.length <= maxLength) return stack.toWellFormed();
  const half = Math.floor((maxLength - gap.length) / 2);
  return `${stack.slice(0, half)}${gap}${stack.slice(-half)}`.toWellFormed();
}
