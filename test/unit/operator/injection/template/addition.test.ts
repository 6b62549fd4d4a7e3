import { expect, test } from "vitest";
import {
  applyAddition,
  toPatchOperation,
} from "../../../../../operator/injection/template/addition.ts";
import { stringsAt } from "../../../../../operator/injection/json.ts";

test("an addition sets a field, appends to a list, or inserts before an element", () => {
  expect(applyAddition({}, { at: ["a"], value: 1 })).toEqual({ a: 1 });
  expect(applyAddition({ a: [1] }, { at: ["a", "-"], value: 2 })).toEqual({ a: [1, 2] });
  expect(applyAddition({ a: [1] }, { at: ["a", 0], value: 2 })).toEqual({ a: [2, 1] });
  const list = { a: [{ b: 1 }, { b: 2 }] };
  expect(applyAddition(list, { at: ["a", 1, "c"], value: 3 })).toEqual({
    a: [{ b: 1 }, { b: 2, c: 3 }],
  });
  expect(list).toEqual({ a: [{ b: 1 }, { b: 2 }] });
});

test("an object is copied only by the first addition to it", () => {
  const own = new WeakSet<object>();
  const before = { a: { b: 1 } };
  const first = applyAddition(before, { at: ["a", "c"], value: 2 }, own);
  expect(applyAddition(first, { at: ["a", "d"], value: 3 }, own)).toBe(first);
  expect([first, before]).toEqual([{ a: { b: 1, c: 2, d: 3 } }, { a: { b: 1 } }]);
});

test("a map of strings is read once, however many rules use it", () => {
  const pod = { metadata: { annotations: { a: "b", c: 1 } } };
  const texts = stringsAt(pod, ["metadata", "annotations"]);
  expect([...texts]).toEqual([["a", "b"]]);
  expect(stringsAt(pod, ["metadata", "annotations"])).toBe(texts);
});

test("a path is encoded as an RFC 6901 JSON Pointer", () => {
  expect(toPatchOperation({ at: ["metadata", "labels", "a/b~c"], value: "" }).path).toBe(
    "/metadata/labels/a~1b~0c",
  );
  expect(toPatchOperation({ at: ["spec", "volumes", "-"], value: {} })).toEqual({
    op: "add",
    path: "/spec/volumes/-",
    value: {},
  });
});
