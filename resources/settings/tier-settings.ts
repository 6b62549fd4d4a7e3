import { propertyOf } from "../../runtime/pure/unknown-value.ts";
import { type SessionTierSettings, sessionTierSettings } from "./gen/settings.ts";
import { type ReadSettings, readSettings } from "./read-settings.ts";

/** The absolute timeout of a tier that has none: 100 years, the longest duration of the API. */
export const noAbsoluteTimeoutMs = 100 * 365 * 24 * 3_600_000;

/** Parses the spec of a SessionTier. With `redis`, an absent `ttl.absolute` means no timeout. */
export function readTierSettings(spec: unknown): ReadSettings<SessionTierSettings> {
  const read = readSettings(sessionTierSettings, spec, "manifest");
  if (!read.ok || read.value.redis === undefined) return read;
  if (propertyOf(propertyOf(spec, "ttl"), "absolute") !== undefined) return read;
  const ttl = { ...read.value.ttl, absoluteMs: noAbsoluteTimeoutMs };
  return { ...read, value: { ...read.value, ttl } };
}
