/** Runs programs with a skewed clock, using Debian's `faketime`. */
import { existsSync } from "node:fs";

const library = `/usr/lib/${process.arch === "x64" ? "x86_64" : "aarch64"}-linux-gnu/faketime/libfaketimeMT.so.1`;

/** Whether this machine has it. */
export const hasFaketime = existsSync(library);

/**
 * The environment of a program whose wall clock is skewed. Its timers are not affected.
 * @param seconds how far the clock is ahead. A negative value sets it back.
 */
export function clockSkewEnv(seconds: number): NodeJS.ProcessEnv {
  const offset = `${seconds < 0 ? "" : "+"}${seconds}s`;
  return { LD_PRELOAD: library, FAKETIME: offset, FAKETIME_DONT_FAKE_MONOTONIC: "1" };
}
