import { join } from "node:path";

/** The sockets in the folder of a node without an operator: for programs, and for commands. */
export function standaloneSockets(folder: string): { readonly app: string; readonly ops: string } {
  return { app: join(folder, "app.sock"), ops: join(folder, "ops.sock") };
}
