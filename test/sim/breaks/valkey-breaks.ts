import type { SourceBreak } from "./install-break.ts";

const engine = "sidecar/sessions/engine/";

/**
 * Each rule for a tier with a Valkey taken away, with the checker that must notice. The real
 * compare-and-set, which also compares the expiry, is tested in `test/integration`.
 */
export const valkeyBreaks: readonly SourceBreak[] = [
  {
    name: "server-does-not-compare",
    checker: "linearizable",
    file: "test/sim/sessions/server.ts",
    from: "!isSame(found, over)",
    to: "false",
  },
  {
    name: "old-term-not-fenced",
    checker: "linearizable",
    file: `${engine}plan-call.ts`,
    from: "record: rewritten,",
    to: "record: undefined,",
  },
  {
    name: "timeout-taken-for-a-rejection",
    checker: "linearizable",
    file: `${engine}server-backend.ts`,
    from: 'response.result : "unknown"',
    to: 'response.result : "rejected"',
  },
  {
    name: "unknown-write-keeps-the-term",
    checker: "linearizable",
    file: `${engine}primary.ts`,
    from: 'if (result === "unknown")',
    to: "if (false)",
  },
  {
    name: "rejected-write-acknowledged",
    checker: "linearizable",
    file: `${engine}primary.ts`,
    from: 'stored === "stored" ?',
    to: 'stored === "stored" || stored === "rejected" ?',
  },
  {
    name: "cached-without-a-limit",
    checker: "lost-value",
    file: `${engine}router.ts`,
    from: "limitMs >= channel.leaseEndMs",
    to: "true",
  },
  {
    name: "new-run-id-keeps-the-terms",
    checker: "lost-value",
    file: `${engine}server-backend.ts`,
    from: "this.#options.endTerms(nowMs);",
    to: "if (input.runId === undefined) this.#options.endTerms(nowMs);",
  },
  {
    name: "pod-without-the-server-leads",
    checker: "wait",
    file: `${engine}server-backend.ts`,
    from: "input.runId !== this.#runId",
    to: "input.runId !== this.#runId && input.runId !== undefined",
  },
  {
    name: "terms-start-at-zero",
    checker: "terms-grow",
    file: `${engine}server-backend.ts`,
    from: "Math.ceil(this.#options.epochMsOf(nowMs))",
    to: "0",
  },
];
