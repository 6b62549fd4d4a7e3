import { apiLimits } from "../limits.ts";

/** The validated `?limit=&cursor=`. */
export interface PageQuery {
  readonly limit?: number;
  /** The key of the last entry of the previous page. */
  readonly cursor?: string;
}

/** One page of a list. `next` is present if more entries follow. */
export interface Page<T> {
  readonly entries: readonly T[];
  readonly next?: string;
}

/**
 * Keyset pagination. Entries that are added or removed between two pages do not cause others to be
 * skipped or repeated.
 */
export function paginate<T>(
  all: readonly T[],
  keyOf: (entry: T) => string,
  query: PageQuery,
): Page<T> {
  const { limit = apiLimits.defaultPageSize, cursor } = query;
  const keyed = all
    .map((entry) => ({ key: keyOf(entry), entry }))
    .filter(({ key }) => cursor === undefined || key > cursor)
    .sort((a, b) => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0));
  const page = keyed.slice(0, limit);
  const last = page.at(-1);
  const more = keyed.length > page.length && last !== undefined;
  return { entries: page.map(({ entry }) => entry), ...(more ? { next: last.key } : {}) };
}
