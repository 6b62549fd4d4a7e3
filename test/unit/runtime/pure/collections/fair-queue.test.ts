import * as fc from "fast-check";
import { expect, test } from "vitest";
import { FairQueue } from "../../../../../runtime/pure/collections/fair-queue.ts";

test("a fair queue serves its keys round-robin, and each key in FIFO order", async () => {
  const steps = fc.array(fc.option(fc.constantFrom("a", "b", "c")), {
    maxLength: 300,
    size: "max",
  });
  await fc.assert(
    fc.property(steps, (each) => {
      const lines = new FairQueue<string>();
      // The plain definition: lines in the order of their turns.
      let model: (readonly [name: string, waiting: readonly string[]])[] = [];
      for (const [at, name] of each.entries()) {
        if (name === null) {
          const [first, ...others] = model;
          expect(lines.next()).toBe(first?.[1][0]);
          const rest = first?.[1].slice(1) ?? [];
          model = first && rest.length > 0 ? [...others, [first[0], rest]] : others;
          continue;
        }
        const waiting = String(at);
        lines.add(name, waiting);
        const isNew = model.every(([known]) => known !== name);
        model = isNew
          ? [...model, [name, [waiting]]]
          : model.map((it) => (it[0] === name ? [name, [...it[1], waiting]] : it));
      }
      expect(lines.size).toBe(model.reduce((sum, [, waiting]) => sum + waiting.length, 0));
    }),
  );
});
