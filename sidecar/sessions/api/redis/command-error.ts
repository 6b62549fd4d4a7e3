/** A command may throw this instead of returning an error reply. Its message becomes the reply. */
export class CommandError extends Error {}

/** Ends a script that Redis would have run. It is no error of Lua, so `pcall` cannot hide it. */
export function refuseScript(reason: string): never {
  throw new CommandError(`ERR nothing was changed, because the script ${reason}`);
}
