import { expect, test } from "vitest";
import { StatementSize } from "../../../../../sidecar/work/window/statement-size.ts";

test("a slow statement that succeeds shrinks less than one that times out", () => {
  const sizes = [false, true].map((hasFailed) => {
    const size = new StatementSize();
    for (let count = 0; count < 10; count++) size.ended(9_000, hasFailed);
    return size.of(2_000);
  });
  expect(sizes).toEqual([125, 8]);
});
