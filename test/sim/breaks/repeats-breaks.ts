import type { SourceBreak } from "./install-break.ts";

const room = "sidecar/work/engine/";

/** Ways to damage receipts and their lookup, each with the checker that has to notice. */
export const repeatsBreaks: readonly SourceBreak[] = [
  {
    name: "receipt-not-in-the-record",
    checker: "one-item",
    file: `${room}item-record.ts`,
    from: 'producerId: receipt?.producerId ?? "",',
    to: 'producerId: "",',
  },
  {
    name: "receipt-goes-with-the-outcome",
    checker: "one-item",
    file: `${room}receipts.ts`,
    from: "if (receipt?.key === undefined) return undefined;",
    to: "if (receipt?.key !== null) return undefined;",
  },
  {
    name: "other-pods-not-asked",
    checker: "one-item",
    file: `${room}repeat-lookups.ts`,
    from: "if (this.#isDecided(origin)) return false;",
    to: "return false;",
  },
  {
    name: "new-adds-overtake-repeats",
    checker: "add-order",
    file: `${room}repeat-lookups.ts`,
    from: "    let lookup = this.#lookups.get(producerId);\n",
    to: "    if (!origin.isRepeat) return false;\n    let lookup = this.#lookups.get(producerId);\n",
  },
];
