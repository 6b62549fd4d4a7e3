/**
 * Moves a tag from a deleted session to its successor, so that no concurrent revocation can miss
 * it.
 *
 * **The problem.** The two keys have different primaries, and there are no transactions.
 *
 * **The protocol** resembles hand-over-hand locking. The ancestor's tombstone retains the tag
 * (retained-tags.ts).
 *
 * 1. The successor's key retains it too. A search now finds that key, and a read does not.
 * 2. The front checks that the ancestor still retains the tag, and that it is not barred there.
 * 3. It writes the session. The primary refuses that unless the same holds for the successor.
 *
 * A revocation that bars the ancestor before step 2 is seen there. One that bars it later has met a
 * key without a live session, so it searches again, and finds the successor. The session is written
 * last, so a front that crashes never leaves an unchecked session behind. No step compares clocks.
 *
 * **The fence.** A thief who renews faster than the revocation searches would make it fail. So a
 * revocation that is being outrun stores a record that stops all inheritance of its tag, and clears
 * it at its end. Safety does not depend on it: it may expire, or be cleared by another revocation.
 */
import { anyStamp } from "../../../runtime/pure/stamp.ts";
import type { KeyCall } from "../protocol/messages.ts";
import type { RouterResult } from "../protocol/router.ts";
import type { FrontHost } from "./front-host.ts";

/** A tag and the key that has lost it, in the form that the relief pods use. */
export interface Ancestor {
  readonly key: string;
  readonly tag: string;
  readonly fenceKey: string;
}

/** A fence expires after this time, in case its front has failed. */
const fenceMs = 30_000;

const revoked: RouterResult = { type: "refused", reason: "revoked" };

/** Writes the session with this id, unless a tag that it inherits from another key was revoked. */
export async function writeSuccessor(
  front: FrontHost,
  write: Extract<KeyCall, { type: "write" }>,
  id: string,
  ancestors: readonly Ancestor[],
): Promise<RouterResult> {
  const { key, session } = write;
  // After this first check, a refused write leaves no key that a revocation would have to follow.
  const early = await firstRefusal(
    ancestors.flatMap((it) => [checkFence(front, it), checkAncestor(front, it)]),
  );
  if (early !== undefined) return early;
  const { expected, prefixes } = session;
  const tags = ancestors.map(({ tag }) => tag);
  const retained = await front.call({ type: "retain", key, tags, expected, prefixes });
  if (retained.type !== "session" && retained.type !== "ended") return retained;
  const refused = await firstRefusal(ancestors.map((it) => checkAncestor(front, it)));
  if (refused !== undefined) return refused;
  if (retained.type === "ended" || expected === undefined || expected === anyStamp) {
    return front.call(write, id);
  }
  return front.call({ ...write, session: { ...session, expected: retained.version } }, id);
}

/** Raises or clears the fence of a tag. A failure is ignored, because safety does not need it. */
export async function setFence(front: FrontHost, key: string, isRaised: boolean): Promise<void> {
  const session = { value: Uint8Array.of(Number(isRaised)), ttlMs: fenceMs, maxAgeMs: fenceMs };
  await front.call({ type: "write", key, session, isInternal: true });
}

async function checkFence(front: FrontHost, { fenceKey: key }: Ancestor) {
  const result = await front.call({ type: "read", key });
  if (result.type === "session") return result.value?.[0] === 1 ? revoked : undefined;
  return result.type === "refused" ? undefined : result;
}

async function checkAncestor(front: FrontHost, { key, tag }: Ancestor) {
  const result = await front.call({ type: "peek", key, tag, withValue: false });
  if (result.type === "refused") return result.reason === "ended" ? undefined : revoked;
  // A revocation that ends a live session does not search for its successors.
  return result.type === "session" ? revoked : result;
}

async function firstRefusal(checks: readonly Promise<RouterResult | undefined>[]) {
  return (await Promise.all(checks)).find((result) => result !== undefined);
}
