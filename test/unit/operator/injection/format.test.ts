import { describe, expect, test } from "vitest";
import { bytes, cpu, level, oneOf, port } from "../../../../operator/injection/format.ts";

const memory = bytes("1Mi", "64Gi");

describe("the value formats", () => {
  test.each([
    ["memory", memory, ["1Mi", "1024Ki", "1048576", "64Gi", "65536Mi"]],
    ["port", port, ["1024", "8080", "65535"]],
    ["cpu", cpu, ["1", "10m", "0.5", "999", "1.25"]],
    ["level", level, ["trace", "fatal"]],
    ["flag", oneOf("true", "false"), ["true", "false"]],
  ])("accept a valid %s", (_, form, texts) => {
    for (const text of texts) expect(form.matches(text), text).toBe(true);
  });

  test.each([
    [
      "memory",
      memory,
      ["", "0", "1023Ki", "65Gi", "1M", "1e9", "-1Mi", " 1Mi", "1Mi ", "999999999999999Gi"],
    ],
    ["port", port, ["", "80", "1023", "65536", "99999", "100000", "0x1F90", "8080 ", "08080"]],
    ["cpu", cpu, ["", "1000", ".5", "1.", "1u", "-1", "1.2345"]],
    ["level", level, ["", "INFO", "verbose", "infos"]],
    ["flag", oneOf("true", "false"), ["", "True", "yes", "1"]],
  ])("reject an invalid %s", (_, form, texts) => {
    for (const text of texts) expect(form.matches(text), text).toBe(false);
  });
});
