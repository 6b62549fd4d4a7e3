/** An authority that is due for replacement, as it stands in its Secret. */
import { randomBytes } from "node:crypto";
import { encodeCaState } from "../../operator/control/ca-state.ts";
import { createCa } from "../../runtime/certificate.ts";

const dayMs = 86_400_000;

/** @returns the Secret's data: of 365 days 300 are over. */
export async function dueAuthority(clusterId: string): Promise<Readonly<Record<string, string>>> {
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
