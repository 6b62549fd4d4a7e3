/** The refusals of session calls, which are the same for shared and unshared tiers. */
import { refusal } from "../../refusals/refusal.ts";

export const unknownSession = refusal("UNKNOWN_SESSION", "There is no session with this id.");
/** The session has a tombstone, so the gateway must not be asked for it. */
export const endedSession = refusal("UNKNOWN_SESSION", "The session was ended.");
export const revokedSession = refusal("SESSION_REVOKED", "The session was revoked.");
export const versionConflict = refusal(
  "VERSION_CONFLICT",
  "The session has changed, or no longer exists.",
);
export const revokedId = refusal(
  "ID_REVOKED",
  "The id was revoked, or a tag that the session has had. Sign the user in again, with a new id.",
);
export const invalidCursor = refusal(
  "INVALID_ARGUMENT",
  "`cursor` is not the `next` of a page. Leave it out to begin with the first page.",
);
export const notShared = refusal(
  "INVALID_ARGUMENT",
  "Pods do not share these sessions, so there are no events of the tier. " +
    "Use a SessionTier without `perPod`.",
);
