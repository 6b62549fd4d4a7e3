/**
 * Decides whether a file that is written without fsync can be trusted. It stays intact if the
 * process is killed, because the kernel has all writes. If the machine crashes, it may be torn. So
 * a marker file holds the boot id while the file is in use, and `flushed` after a clean close.
 */
import { closeSync, fsyncSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";

const flushed = "flushed";

/** Changes each time the machine boots. */
export function bootId(): string {
  return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
}

/**
 * Deletes the file if it may be torn, and marks it as in use. Call it before the file is opened for
 * writing.
 * @param boot the current boot id.
 * @returns whether the file was discarded.
 */
export function discardIfTorn(file: string, boot = bootId()): boolean {
  const marker = markerPath(file);
  let state = "";
  try {
    state = readFileSync(marker, "utf8");
  } catch {
    // Without a readable marker, the file cannot be trusted.
  }
  const isIntact = state === flushed || state === boot;
  if (!isIntact) rmSync(file, { force: true });
  writeFileSync(marker, boot, { flush: true });
  return !isIntact;
}

/** Syncs a closed file and marks it as flushed, so that it is trusted after a reboot. */
export function flushFile(file: string): void {
  const handle = openSync(file, "r+");
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
  writeFileSync(markerPath(file), flushed, { flush: true });
}

function markerPath(file: string): string {
  return `${file}.state`;
}
