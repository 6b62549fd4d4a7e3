/**
 * The SDK gives each item without an idempotency key one of its own, so that it can repeat the
 * request. Such a key only ever goes to one sidecar, so `spillway status` does not warn of it.
 */
export const retryKeyPrefix = "sdk-retry-";
