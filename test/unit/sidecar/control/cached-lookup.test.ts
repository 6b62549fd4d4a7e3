import type { LookupFunction } from "node:net";
import { expect, test } from "vitest";
import { cachedLookup } from "../../../../sidecar/control/cached-lookup.ts";

test("a failed query changes nothing, and a new address is used from the next attempt on", async () => {
  const responses = [undefined, "10.0.0.1", undefined, "10.0.0.2", "10.0.0.2"];
  const dns: LookupFunction = (_name, _options, callback) => {
    const address = responses.shift();
    callback(address === undefined ? new Error("timeout") : null, address ?? "", 4);
  };
  const lookup = cachedLookup(dns);
  const found: unknown[] = [];
  while (responses.length > 0) {
    const result = Promise.withResolvers();
    lookup("operator", {}, (error, address) => result.resolve(error?.message ?? address));
    found.push(await result.promise);
  }
  expect(found).toEqual(["timeout", "10.0.0.1", "10.0.0.1", "10.0.0.1", "10.0.0.2"]);
});
