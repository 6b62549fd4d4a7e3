/** Lists collections that are not cached, so that memory does not grow with their size. */
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  maxPageBytes,
  type ResourceType,
  type Selection,
} from "../../kubernetes/index.ts";

/** Objects in a page. A pod has about 10 KB. */
const pageSize = 250;

/**
 * Yields the current objects of a collection, and retains only one page. A page that is too large
 * is requested again with fewer objects.
 * @throws {ApiError}
 */
export async function* listInPages<T extends ApiObject>(
  client: ApiClient,
  type: ResourceType<T>,
  { signal, ...selection }: Selection & { readonly signal: AbortSignal },
): AsyncGenerator<T> {
  let limit = pageSize;
  let continueToken: string | undefined;
  for (;;) {
    const query = { ...selection, limit, continueToken };
    const page = await client
      .list(type, query, { signal, maxPageBytes })
      .catch((error: unknown) => {
        const isTooLarge = error instanceof ApiError && error.code === "ANSWER_TOO_LARGE";
        if (isTooLarge && query.limit !== 1) return undefined;
        throw error;
      });
    if (page === undefined) {
      limit = Math.ceil(limit / 8);
      continue;
    }
    yield* page.items;
    if (page.continueToken === undefined) return;
    ({ continueToken } = page);
    limit = Math.min(limit * 2, pageSize);
  }
}
