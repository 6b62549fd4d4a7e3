/** Files run in the order of their names. The audit runs last, because it checks their requests. */
import { BaseSequencer, type TestSpecification } from "vitest/node";

export class AuditLast extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const place = ({ moduleId }: TestSpecification): string =>
      moduleId.endsWith("/audit.test.ts") ? "1" : `0${moduleId}`;
    return [...files].sort((left, right) => place(left).localeCompare(place(right)));
  }
}
