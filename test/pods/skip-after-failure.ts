import { afterEach, beforeEach } from "vitest";

/**
 * For a file whose tests depend on each other. It skips all tests after a failure, so that the log
 * shows only the test that failed.
 * @param onFailure runs once, right after the failure.
 */
export function skipAfterFailure(onFailure: () => void = () => undefined): void {
  let hasFailed = false;
  beforeEach(({ skip }) => {
    skip(hasFailed, "an earlier part of the story failed");
  });
  afterEach(({ task }) => {
    if (task.result?.state !== "fail" || hasFailed) return;
    hasFailed = true;
    onFailure();
  });
}
