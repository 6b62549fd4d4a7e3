/**
 * Why this system cannot have sessions, or undefined on Linux. Their table needs its shared memory
 * and its locks, and their store its boot id.
 */
export function whyNoSessions(): string | undefined {
  if (process.platform === "linux") return undefined;
  return `a SessionTier needs Linux, as every session table does, and this is ${process.platform}: use the dev container in docs/clients/outside-linux.md of the package spillway-cli`;
}
