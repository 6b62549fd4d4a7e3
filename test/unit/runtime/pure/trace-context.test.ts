import { expect, test } from "vitest";
import { validTraceparent } from "../../../../runtime/pure/trace-context.ts";

const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

test.each([traceparent, `${traceparent.replace("00", "01")}-later`])(
  "the traceparent %s is accepted",
  (text) => {
    expect(validTraceparent(text)).toBe(text);
  },
);

test.each([
  ["a second line", `${traceparent}\r\nx-other: 1`],
  ["a line break", `${traceparent}\n`],
  ["a non-ASCII character", `${traceparent}-é`],
  ["more than 128 characters", `${traceparent}-${"a".repeat(128)}`],
])("a traceparent with %s is dropped as an invalid header value", (_, text) => {
  expect(validTraceparent(text)).toBeUndefined();
});
