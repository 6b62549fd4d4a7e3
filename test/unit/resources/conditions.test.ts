import { expect, test } from "vitest";
import {
  conditionReasons,
  conditionTypes,
  isConditionReason,
  isConditionType,
} from "../../../resources/conditions.ts";

test("every condition type and reason is one CamelCase word with a description", () => {
  const words = Object.entries({ ...conditionTypes, ...conditionReasons });
  for (const [word, sentence] of words) {
    expect(word).toMatch(/^[A-Z][A-Za-z]{1,63}$/);
    expect(sentence, word).toMatch(/\.$/);
  }
});

test("only listed names are accepted as condition types and reasons", () => {
  expect([isConditionType("Ready"), isConditionType("NoPods")]).toEqual([true, false]);
  expect([isConditionReason("NoPods"), isConditionReason("Ready")]).toEqual([true, false]);
  expect([isConditionType("toString"), isConditionReason("toString")]).toEqual([false, false]);
});
