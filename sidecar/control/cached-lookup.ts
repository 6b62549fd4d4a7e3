import { lookup as systemLookup } from "node:dns";
import type { LookupFunction } from "node:net";

type Result = Parameters<Parameters<LookupFunction>[2]>;

/**
 * Resolves one name, that of the operator's Service. It responds with the last result at once, and
 * refreshes that in the background. A lost Kubernetes node may take a DNS server with it, as well
 * as the leading operator. Queries then time out for a minute, while the address stays the same.
 */
export function cachedLookup(lookup: LookupFunction = systemLookup): LookupFunction {
  let last: Result | undefined;
  let pending = 0;
  return (hostname, options, callback) => {
    const known = last;
    if (known !== undefined) {
      setImmediate(callback, ...known);
      // A query cannot be cancelled, and holds one of the four threads that also write files.
      if (pending > 0) return;
    }
    pending += 1;
    lookup(hostname, options, (...result) => {
      pending -= 1;
      if (result[0] === null) last = result;
      if (known === undefined) callback(...result);
    });
  };
}
