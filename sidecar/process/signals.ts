import type { Sidecar } from "./sidecar.ts";

/**
 * Shuts the sidecar down gracefully at the first SIGTERM or SIGINT. A second one ends the process.
 * @returns whether every step of the shutdown has succeeded.
 */
export function stopOnSignal(sidecar: Sidecar): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  let isEnding = false;
  const end = (signal: string): void => {
    if (isEnding) process.exit(1);
    isEnding = true;
    resolve(sidecar.stop(signal, { drain: true }));
  };
  process.on("SIGTERM", end);
  process.on("SIGINT", end);
  return promise;
}
