import { expect, test } from "vitest";
import { checkedValue, faultOf } from "../../../torture/checked-value.ts";

test("a checked value reveals a wrong key, a torn write and truncation", () => {
  const value = checkedValue("key-1", 7, 100);
  expect(faultOf("key-1", value)).toBeUndefined();
  expect(faultOf("key-2", value)).toBe("key-2: the value is of key-1");
  const other = checkedValue("key-1", 8, 100);
  const torn = Buffer.concat([value.subarray(0, 50), other.subarray(50)]);
  expect(faultOf("key-1", torn)).toBe("key-1: torn");
  expect(faultOf("key-1", value.subarray(0, 5))).toBe("key-1: 5 bytes");
});
