/** Converts between two 32-bit words, such as a version or a seed, and hexadecimal. */

/** Returns 16 lowercase hex digits. */
export function formatHex64({
  low,
  high,
}: {
  readonly low: number;
  readonly high: number;
}): string {
  return [high, low].map((word) => (word >>> 0).toString(16).padStart(8, "0")).join("");
}

/** Parses 16 hex digits into two signed words. */
export function parseHex64(text: string): { readonly low: number; readonly high: number } {
  return {
    high: Number.parseInt(text.slice(0, 8), 16) | 0,
    low: Number.parseInt(text.slice(8), 16) | 0,
  };
}
