import { expect, onTestFinished, test, vi } from "vitest";
import { emitNodeWarning } from "../../../../clients/typescript/warning.ts";

test("the worker's log has the stack of an error and of its cause", () => {
  const emit = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  onTestFinished(() => emit.mockRestore());
  const cause = new TypeError("fetch failed", { cause: new Error("connect ECONNREFUSED") });
  emitNodeWarning({ code: "ATTEMPT_FAILED", message: "It failed.", cause });
  expect(emit.mock.calls[0]?.[1]).toMatchObject({
    detail: expect.stringMatching(/fetch failed.*warning\.test.*ECONNREFUSED.*warning\.test/s),
  });
});
