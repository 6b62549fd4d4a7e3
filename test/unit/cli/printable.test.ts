import { expect, test } from "vitest";
import { printable } from "../../../cli/printable.ts";

const hostile = "\u001b[2J\u009b1A\r\u0007 Grüße";

test("control characters are escaped, except for newlines and tabs", () => {
  expect(printable("all\tis well\n")).toBe("all\tis well\n");
  expect(printable("\u202egpj.exe")).toBe(String.raw`\u202egpj.exe`);
  expect(printable(hostile)).toBe(String.raw`\u001b[2J\u009b1A\u000d\u0007 Grüße`);
});

test("escaped JSON parses to the same value", () => {
  const text = JSON.stringify({ detail: hostile }, undefined, 2);
  expect(JSON.parse(printable(text))).toEqual({ detail: hostile });
});
