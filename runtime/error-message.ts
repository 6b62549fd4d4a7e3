/** Unlike `instanceof Error`, this also recognises Node's own errors inside Jest's context. */
export function isError(thrown: unknown): thrown is Error {
  return thrown instanceof Error || Object.prototype.toString.call(thrown) === "[object Error]";
}

/** The message of a thrown value, which need not be an `Error`. */
export function errorMessage(thrown: unknown): string {
  return isError(thrown) ? thrown.message : String(thrown);
}
