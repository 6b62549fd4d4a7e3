/**
 * The steps by which the members of a ring change. The operator takes them, and so do relief nodes
 * that have no operator.
 *
 * A change has two epochs. In the first, writes go to the old and the next members, and the next
 * members copy what they lack. The second has only the next members.
 */

/** The members of one epoch. */
export interface Members<Name> {
  readonly members: readonly Name[];
  /** Present during a change: the members after it. */
  readonly next?: readonly Name[] | undefined;
}

/** The desired members, and the observed state of the nodes. */
export interface MembershipView<Name> {
  readonly desired: readonly Name[];
  readonly isRunning: (name: Name) => boolean;
  /** Whether a node has all of its records in the current epoch. */
  readonly isInSync: (name: Name) => boolean;
}

/** The most members that leave in one change. */
export const maxLeaving = 2;

/** @returns the members of the following epoch, or undefined if there is no step to take now. */
export function nextMembership<Name>(
  { members, next }: Members<Name>,
  { desired, isRunning, isInSync }: MembershipView<Name>,
): Members<Name> | undefined {
  const isNew = (name: Name): boolean => !members.includes(name);
  if (next !== undefined) {
    // Abort the change: writes also wait for the joining node, and the old members have everything.
    if (!next.filter(isNew).every(isRunning)) return { members };
    return next.every(isInSync) ? { members: next } : undefined;
  }
  // One joins at a time, so that two owners of a partition are never both new. At most two leave,
  // so that each partition has an owner that stays, and that takes over before they go.
  const joining = desired.filter(isNew).slice(0, 1);
  const leaving = members.filter((name) => !desired.includes(name)).slice(-maxLeaving);
  const staying = joining.length > 0 ? members : members.filter((name) => !leaving.includes(name));
  const isPossible = joining.every(isRunning) && staying.every(isInSync);
  if (!isPossible || joining.length + leaving.length === 0) return undefined;
  return { members, next: [...staying, ...joining] };
}
