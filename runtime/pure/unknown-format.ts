/** Thrown for stored data in a format that this release cannot read. The data must not change. */
export class UnknownFormatError extends Error {
  /** @param what A noun phrase. The message begins with it, and has no last full stop. */
  constructor(what: string, version: number | string, known: readonly number[]) {
    super(
      `${what} has the format ${version}, but this release reads only ${known.join(" and ")}. ` +
        "Nothing was deleted. Run the release that wrote it, or a later one",
    );
    this.name = "UnknownFormatError";
  }
}
