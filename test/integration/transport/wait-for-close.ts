import type { Socket } from "node:net";

/** Resolves when a socket has closed, in order or by an error. */
export async function waitForClose(socket: Socket): Promise<void> {
  socket.on("error", () => undefined);
  socket.resume();
  if (!socket.closed) await new Promise((resolve) => socket.once("close", resolve));
}
