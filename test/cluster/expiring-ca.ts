/** Builds the Secret of a CA that is due for rotation. */
import { randomBytes } from "node:crypto";
import { encodeCaState } from "../../operator/control/identity/ca-state.ts";
import { createCa } from "../../runtime/identity/certificate.ts";

const dayMs = 86_400_000;

/** @returns the Secret's data. The CA is valid for 365 days, of which 300 have passed. */
export async function expiringCaSecret(
  clusterId: string,
): Promise<Readonly<Record<string, string>>> {
  const nowMs = Date.now() - 300 * dayMs;
  const state = {
    current: await createCa({ clusterId, nowMs, validForMs: 365 * dayMs }),
    announcementSecret: randomBytes(32).toString("base64"),
  };
  const data = Object.entries(encodeCaState(state)).map(
    ([key, text]) => [key, Buffer.from(text).toString("base64")] as const,
  );
  return Object.fromEntries(data);
}
