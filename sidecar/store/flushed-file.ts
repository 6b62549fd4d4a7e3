/**
 * Whether a file that is written without waiting for the disk can be used. A process that is killed
 * leaves it whole, since the kernel has what was written. A machine that fails leaves a part of it.
 */
import { closeSync, fsyncSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";

const flushed = "flushed";

/** Changes with each start of the machine. */
export function bootId(): string {
  return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
}

/**
 * Forgets a file that the machine may not have kept whole, before it is opened for writing.
 * @param boot of the machine. @returns whether it was forgotten.
 */
export function forgetTornFile(file: string, boot = bootId()): boolean {
  const mark = markOf(file);
  let known = "";
  try {
    known = readFileSync(mark, "utf8");
  } catch {
    // There was none, or it says nothing of the file.
  }
  const isWhole = known === flushed || known === boot;
  if (!isWhole) rmSync(file, { force: true });
  writeFileSync(mark, boot, { flush: true });
  return !isWhole;
}

/** After it was closed: what was written is on the disk, whatever becomes of the machine. */
export function flushFile(file: string): void {
  const handle = openSync(file, "r+");
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
  writeFileSync(markOf(file), flushed, { flush: true });
}

function markOf(file: string): string {
  return `${file}.state`;
}
