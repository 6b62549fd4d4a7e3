/** Startup and shutdown code that both programs of the example share. */

/** How long the end waits for what is under way, ms. A cluster gives a pod more than `up` gives. */
export const graceMs = Number(process.env["GRACE_SECONDS"] ?? "3") * 1_000;

/** A variable that `spillway up` sets. Ends the program with a sentence when it is missing. */
export function requiredVariable(name: string): string {
  const value = process.env[name];
  if (value === undefined || value === "") {
    console.error(
      `${name} is not set: start this program with "npx --no -- spillway up examples/thumbnails", or in a pod that has a sidecar`,
    );
    process.exit(2);
  }
  return value;
}

/**
 * Stops in order on SIGTERM or SIGINT, or when the process that started this one says "stop"; a
 * second signal ends the program at once.
 */
export function runUntilSignal(close: () => Promise<void>): void {
  let isStopping = false;
  const stop = (signal: string): void => {
    if (isStopping) return;
    isStopping = true;
    console.log(`${signal}: stopping`);
    close().then(
      () => process.exit(0),
      (error: unknown) => {
        console.error(error);
        process.exit(1);
      },
    );
  };
  process.once("SIGTERM", stop);
  process.once("SIGINT", stop);
  process.once("message", stop);
}
