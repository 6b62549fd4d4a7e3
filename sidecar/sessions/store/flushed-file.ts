/**
 * Decides whether a file that is written without fsync can be trusted. It stays intact if the
 * process is killed, because the kernel has all writes. If the machine crashes, it may be torn. So
 * a marker file holds the boot id while the file is in use, and `flushed` after a clean close.
 */
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";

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
  const isTrusted = isMarkedIntact(file, boot);
  if (!isTrusted) rmSync(file, { force: true });
  writeFileSync(markerPath(file), boot, { flush: true });
  return !isTrusted;
}

/** Whether the file exists, and `discardIfTorn` would keep it. */
export function isIntact(file: string): boolean {
  return existsSync(file) && isMarkedIntact(file, bootId());
}

function isMarkedIntact(file: string, boot: string): boolean {
  try {
    return [flushed, boot].includes(readFileSync(markerPath(file), "utf8"));
  } catch {
    return false;
  }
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
