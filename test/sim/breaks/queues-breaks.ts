import type { SourceBreak } from "./install-break.ts";

const room = "sidecar/work/engine/";

/**
 * Ways to damage what keeps queues when their pods end, each with who has to notice. One rule is
 * met too rarely, and has a test of its own in `lasting-queue.test.ts`: a provider keeps an item
 * that is elsewhere by now, and of which it has not heard so.
 */
export const queuesBreaks: readonly SourceBreak[] = [
  {
    name: "leases-not-given-on",
    checker: "every-ticket",
    file: `${room}lasting-queue.ts`,
    from: "      leases: this.queue.running(nowMs),\n",
    to: "      leases: [],\n",
  },
  {
    name: "providers-not-told",
    checker: "every-ticket",
    file: `${room}lasting-queue.ts`,
    from: "      this.#out.push(...this.queue.moved({ nodeId: to.nodeId, incarnation }, leases));\n",
    to: "",
  },
  {
    name: "heir-that-is-ending",
    checker: "good-copy",
    file: `${room}other-queues.ts`,
    from: "const isWilling = !isEnding && memory",
    to: "const isWilling = memory",
  },
  {
    name: "busy-queue-not-still",
    checker: "every-ticket",
    file: `${room}lasting-queue.ts`,
    from: "      this.#isStill = true;\n",
    to: "",
  },
  {
    name: "copy-lost-unseen",
    checker: "good-copy",
    file: `${room}lasting-queue.ts`,
    from: "if (!this.isGiven && this.#place.podLost(",
    to: "if (this.isGiven && this.#place.podLost(",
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
    file: `${room}disk-changes.ts`,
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
    name: "said-before-the-copy-has-it",
    checker: "every-ticket",
    file: `${room}held-turns.ts`,
    from: "turn <= saved.turn && write <= saved.write",
    to: "turn <= saved.turn + 1e9 && write <= saved.write",
    firstSeed: 26,
  },
  {
    name: "no-copy-is-whole",
    checker: "liveness",
    file: `${room}queue-copy.ts`,
    from: "const isWhole = nextTurn > (this.#filledTurn ?? Infinity);",
    to: "const isWhole = nextTurn === this.#filledTurn;",
  },
  {
    name: "taken-over-unheard",
    checker: "one-place",
    file: `${room}lasting-queue.ts`,
    from: "    this.queue.drop(claim.known);\n",
    to: "",
  },
  {
    name: "newer-start-unseen",
    checker: "liveness",
    file: `${room}other-queues.ts`,
    from: "(starts.get(owner.nodeId) ?? 0) > owner.incarnation",
    to: "(starts.get(owner.nodeId) ?? 0) > Infinity",
  },
];
