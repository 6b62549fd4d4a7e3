import { execFileSync } from "node:child_process";
import { dirname } from "node:path";
import { onTestFinished } from "vitest";
import { shmTable } from "./shm-folder.ts";

/** Mounts a small tmpfs until the test ends, which needs root. @returns its folder. */
export function smallVolume(sizeMib: number): string {
  const folder = dirname(shmTable());
  execFileSync("mount", ["-t", "tmpfs", "-o", `size=${String(sizeMib)}m`, "tmpfs", folder]);
  onTestFinished(() => {
    execFileSync("umount", [folder]);
  });
  return folder;
}
