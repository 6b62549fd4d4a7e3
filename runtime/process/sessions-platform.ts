/**
 * Returns why this platform cannot run sessions, or undefined on Linux. The session table needs
 * Linux's shared memory and locks, and the session store needs its boot id.
 */
export function whyNoSessions(): string | undefined {
  if (process.platform === "linux") return undefined;
  return `a SessionTier needs Linux, as every session table does, and this is ${process.platform}: use the dev container in docs/clients/outside-linux.md of the package spillway-cli`;
}
