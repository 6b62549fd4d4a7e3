/** What every property test starts from; named in vitest.config.ts. */
import fc from "fast-check";

// By itself fast-check makes about 10 elements, whatever a `maxLength` allows.
fc.configureGlobal({ defaultSizeToMaxWhenMaxSpecified: true });
