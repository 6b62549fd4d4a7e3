import { join } from "node:path";

/** The sockets in the folder of a node without an operator: for programs, and for commands. */
export function standaloneSockets(
  folder: string,
): Readonly<Record<"app" | "redis" | "ops", string>> {
  return {
    app: join(folder, "app.sock"),
    redis: join(folder, "redis.sock"),
    ops: join(folder, "ops.sock"),
  };
}
