/**
 * An error that callers tell apart by its `code`. Each module declares a closed list of codes and
 * an empty subclass, so that `instanceof` narrows the code to that list.
 */
export class CodedError<Code extends string> extends Error {
  readonly code: Code;

  constructor(code: Code, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = new.target.name;
    this.code = code;
  }
}
