/** The result of one check of `spillway check`. */
export interface CheckLine {
  /**
   * Only `bad` fails the command. A `warning` names a risk that the user may have chosen. With
   * `skipped`, a permission is missing, or the check does not apply.
   */
  readonly status: "ok" | "bad" | "warning" | "skipped";
  /** The name of the thing that was checked. */
  readonly subject: string;
  /** The finding and, if it is bad, the remedy. */
  readonly text: string;
}

/** Formats aligned lines, each ending in a newline. */
export function formatCheckLines(lines: readonly CheckLine[]): string {
  const width = Math.max(...lines.map(({ subject }) => subject.length));
  return lines
    .map(({ status, subject, text }) => {
      return `${status.padEnd(7)}  ${subject.padEnd(width)}  ${text}\n`;
    })
    .join("");
}

export function good(subject: string, text: string): CheckLine {
  return { status: "ok", subject, text };
}

export function bad(subject: string, text: string): CheckLine {
  return { status: "bad", subject, text };
}
