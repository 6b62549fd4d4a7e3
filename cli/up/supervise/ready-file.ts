/** The file in which a sidecar reports that it is listening, and on which addresses. */
import { readFileSync, rmSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { z } from "zod";

const address = z.object({ host: z.string(), port: z.int().min(1).max(65_535) });

const readySchema = z.object({
  peer: address,
  admin: address.optional(),
});

export type ReadyAddresses = z.output<typeof readySchema>;

const pollMs = 20;

/** Removes the file of an earlier start. */
export function clearReadyFile(path: string): void {
  rmSync(path, { force: true });
}

/** Returns undefined while the file is missing or incomplete. */
export function readReadyFile(path: string): ReadyAddresses | undefined {
  try {
    const checked = readySchema.safeParse(JSON.parse(readFileSync(path, "utf8")));
    return checked.success ? checked.data : undefined;
  } catch {
    return undefined;
  }
}

/** Polls for the file. Returns undefined if `signal` aborts first. */
export async function awaitReadyFile(
  path: string,
  signal: AbortSignal,
): Promise<ReadyAddresses | undefined> {
  while (!signal.aborted) {
    const ready = readReadyFile(path);
    if (ready !== undefined) return ready;
    await delay(pollMs);
  }
  return undefined;
}
