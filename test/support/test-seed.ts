/**
 * The seed of property tests and fuzzers. It is fixed, so that a rare counterexample does not fail
 * an unrelated change. `.ci/nightly seeds` sets `SEED` to a random one.
 */
export const testSeed = Number(process.env["SEED"] ?? 1);

/** A run with `SEED` searches for counterexamples, so its fuzzers try ten times as many inputs. */
export const fuzzScale = process.env["SEED"] === undefined ? 1 : 10;
