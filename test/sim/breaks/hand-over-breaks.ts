import type { SourceBreak } from "./install-break.ts";

const room = "sidecar/work/engine/";

/**
 * Ways to damage what keeps queues when their pods end, each with who has to notice. One rule is
 * met too rarely, and has a test of its own in `hand-over-queue.test.ts`: a provider keeps an item
 * that is elsewhere by now, and of which it has not heard so.
 */
export const handOverBreaks: readonly SourceBreak[] = [
  {
    name: "leases-not-given-on",
    checker: "every-ticket",
    firstSeed: 150,
    file: `${room}hand-over-queue.ts`,
    from: "      leases: this.queue.runningLeases(nowMs),\n",
    to: "      leases: [],\n",
  },
  {
    name: "providers-not-told",
    checker: "every-ticket",
    firstSeed: 150,
    file: `${room}hand-over-queue.ts`,
    from: "      this.#effects.push(...this.queue.announceMove({ nodeId: to.nodeId, incarnation }, leases));\n",
    to: "",
  },
  {
    name: "heir-that-is-ending",
    checker: "good-copy",
    firstSeed: 150,
    file: `${room}backup-role.ts`,
    from: "const isWilling = !isStopping && memory",
    to: "const isWilling = memory",
  },
  {
    name: "busy-queue-not-still",
    checker: "every-ticket",
    firstSeed: 150,
    file: `${room}hand-over-queue.ts`,
    from: "      this.#isPaused = true;\n",
    to: "",
  },
  {
    name: "outcomes-stay",
    checker: "every-ticket",
    file: `${room}adoption.ts`,
    from: "if (end !== undefined && outcome !== undefined)",
    to: "if (end !== undefined && outcome?.run === 0)",
  },
  {
    name: "delayed-item-leaves-its-key",
    checker: "key-order",
    firstSeed: 850,
    file: `${room}adoption.ts`,
    from: "  // Priority aging continues from the previous queue.\n",
    to: '  if (item.state === "delayed") store.ready.remove(item, true);\n',
  },
  {
    name: "position-not-recorded",
    checker: "key-order",
    file: `${room}item-record.ts`,
    from: "    position: item.position,\n",
    to: "    position: 0,\n",
  },
  {
    name: "not-on-the-disk",
    checker: "liveness",
    file: `${room}log-writer.ts`,
    from: "sequences.map((it) => recordAt(this.#queue, it, nowMs))",
    to: "[]",
  },
  {
    name: "ended-is-not-on-the-disk",
    checker: "every-ticket",
    file: `${room}item-store.ts`,
    from: "    expectState(item, item.outcome === undefined);\n    this.#changed?.add(item.sequence);\n",
    to: "    expectState(item, item.outcome === undefined);\n",
  },
  {
    name: "said-before-the-disk-has-it",
    checker: "every-ticket",
    firstSeed: 750,
    file: `${room}uncommitted-effects.ts`,
    from: "tick <= committed.tick && write <= committed.write",
    to: "true",
  },
];
