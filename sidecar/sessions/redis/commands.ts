/** The table of the commands that the listener knows. */
import type { Command } from "./command.ts";

export const commands: ReadonlyMap<string, Command> = new Map(Object.entries<Command>({}));
