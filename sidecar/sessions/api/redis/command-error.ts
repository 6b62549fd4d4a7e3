/** A command may throw this in place of returning an error reply. The message is the reply's. */
export class CommandError extends Error {}
