/** Two signals within this time count as one, because npm repeats the terminal's Ctrl-C. */
const sameSignalMs = 1_000;

/**
 * Resolves with the name of the first SIGTERM or SIGINT.
 * @param isSupervised a service manager and `spillway up` may each send one, and `up` can kill.
 *   Otherwise a second signal ends the process.
 */
export function stopSignal({ isSupervised = false } = {}): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  let firstAtMs: number | undefined;
  const end = (signal: string): void => {
    firstAtMs ??= performance.now();
    if (!isSupervised && performance.now() - firstAtMs > sameSignalMs) process.exit(1);
    resolve(signal);
  };
  process.on("SIGTERM", end);
  process.on("SIGINT", end);
  return promise;
}
