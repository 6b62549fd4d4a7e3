import type { SourceBreak } from "./install-break.ts";

const file = "sidecar/sessions/ring/consensus.ts";

/**
 * Rules of the choice of epochs taken away, each with the checker that must notice. The recovery of
 * a lost disk matters only in a rare schedule, which consensus.test.ts has.
 */
export const membershipBreaks: readonly SourceBreak[] = [
  {
    name: "accepted-value-ignored",
    checker: "agreement",
    file,
    from: "highestAccepted(this.#instanceStates().filter(hasPromised)) ?? attempt",
    to: "attempt",
    firstSeed: 290,
  },
  {
    name: "two-members-allowed",
    checker: "steps",
    file,
    from: "names.length < replicaCount",
    to: "names.length < 2",
  },
  {
    name: "change-never-finished",
    checker: "progress",
    file,
    from: "this.#request?.value ?? step ??",
    to: "this.#request?.value ??",
  },
];
