/** Options for writing, listing and revoking sessions. They are validated for untyped programs. */
import type { SessionsToRevoke } from "../../../sidecar/sessions/service/session-values.ts";
import { handlePattern } from "../../../sidecar/sessions/keys/session-handles.ts";
import type { InheritedTag } from "../../../sidecar/sessions/table/index.ts";
import { checkDuration, checkNames, invalid } from "./session-options.ts";

export type { InheritedTag };

/** Options of a session. */
export interface SetOptions {
  /**
   * The session ends after this time without use, in ms.
   * @default as before, or for a new session that of the SessionCacheManager
   */
  readonly ttlMs?: number;
  /**
   * The session ends after this time, even if it is in use, in ms. If the SessionCacheManager or
   * the SessionTier sets a maximum age, it may be at most that.
   * @default as before, or for a new session that of the SessionCacheManager
   */
  readonly maxAgeMs?: number;
  /**
   * At most 4 tags, such as the user. You can list and revoke sessions by a tag.
   * @default as before, or for a new session none
   */
  readonly tags?: readonly string[];
  /**
   * The session starts afresh under its id, as at a sign-in: `maxAgeMs` starts again, and the tags
   * that it has had are forgotten. A new id is safer, because here only your `compareAndSet` stops
   * a late save of the earlier value. Renew by `compareAndSet` too, or you may undo a revocation.
   * @default false
   */
  readonly renew?: boolean;
  /**
   * At most 8 tags that the session takes over from earlier ones, as when it gets a new id. If one
   * was revoked since, or if that is no longer known, the write fails as that of a revoked id does.
   * With `renew`, also name the tags that the id gives up, if a later write is to inherit them.
   * @default none
   */
  readonly inherits?: readonly InheritedTag[];
}

/** The key of an option that only our session stores have. Each bundle of the SDK knows it. */
export const keepsBars = Symbol.for("spillway.keepsBars");

/** The key of a method of the SessionCacheManager that only our session stores call. */
export const readLifetime = Symbol.for("spillway.readLifetime");

/** The options of a write by one of our session stores. */
export interface StoreSetOptions extends SetOptions {
  /**
   * In a shared tier, a conditional write does nothing if a revocation has barred one of the tags
   * at this id, instead of lifting that bar. It takes one more round trip.
   */
  readonly [keepsBars]?: boolean;
}

/** Which sessions are listed. */
export interface ListOptions {
  /** The tag, such as the user. */
  readonly tag: string;
  /** Whether to return the values too. @default false */
  readonly values?: boolean;
}

const setOptionNames = {
  ttlMs: true,
  maxAgeMs: true,
  tags: true,
  renew: true,
  inherits: true,
} as const;

/** For a write or a touch. @throws {SdkError} `INVALID_OPTION`. */
export function checkSetOptions(options: SetOptions): void {
  checkNames(options, setOptionNames);
  const tags: unknown = options.tags ?? [];
  if (!Array.isArray(tags)) throw invalid("`tags` must be a list of strings");
  const inherits: unknown = options.inherits ?? [];
  if (!Array.isArray(inherits) || !inherits.every(isInheritedTag)) {
    throw invalid("`inherits` must be a list of { tag, id, version }");
  }
  checkDuration("ttlMs", options.ttlMs);
  checkDuration("maxAgeMs", options.maxAgeMs);
}

function isInheritedTag(given: Partial<InheritedTag> | undefined): boolean {
  const { tag, id, version } = given ?? {};
  return typeof tag === "string" && typeof id === "string" && typeof version?.high === "number";
}

/**
 * Extracts the one selector, and drops any other properties.
 * @throws {SdkError} `INVALID_OPTION`.
 */
export function checkRevokeSelector(which: SessionsToRevoke | undefined): SessionsToRevoke {
  const given: { readonly id?: string; readonly handle?: string; readonly tag?: string } =
    which ?? {};
  const { id, handle, tag } = given;
  if ([id, handle, tag].filter((it) => it !== undefined).length === 1) {
    if (id !== undefined) return { id };
    if (tag !== undefined) return { tag };
    if (handle !== undefined && new RegExp(handlePattern).test(handle)) return { handle };
    throw invalid("`handle` must be the handle of a session, from `list`");
  }
  throw invalid("`revoke` takes exactly one of { id }, { handle } and { tag }, with a value");
}

/** @throws {SdkError} `INVALID_OPTION`. */
export function checkListOptions(options: ListOptions | undefined): Required<ListOptions> {
  const { tag, values = false }: Partial<ListOptions> = options ?? {};
  if (typeof tag !== "string") throw invalid("`list` takes { tag }");
  checkNames(options ?? {}, { tag: true, values: true });
  return { tag, values };
}
