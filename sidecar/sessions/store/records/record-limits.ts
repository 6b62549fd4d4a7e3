/** The limits of the lists in a `SessionRecord`. */

/** The limit of `tags`. */
export const maxTags = 4;

/**
 * The limit of `formerTags`, and of the option `inherits` of a write. It is at least that of
 * `tags`, as one write may remove them all.
 */
export const maxFormerTags = 8;

/** The limit of `retainedTags`. */
export const maxRetainedTags = 12;

/** The limit of `prefixes`: the empty one, and four that end in a colon. */
export const maxPrefixes = 5;
