import { describe, expect, it } from "vitest";
import { splitCertificates } from "../../../../runtime/identity/pem.ts";

const one = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----";
const other = one.replace("AAAA", "BBBB");

describe("splitCertificates", () => {
  it("splits a bundle even if the newline between two certificates is missing", () => {
    expect(splitCertificates(`${one}${other}`)).toEqual([`${one}\n`, `${other}\n`]);
  });

  it("returns an empty list if the input has no PEM certificate", () => {
    expect(
      splitCertificates("-----BEGIN PRIVATE KEY-----\nAA==\n-----END PRIVATE KEY-----"),
    ).toEqual([]);
    expect(splitCertificates("")).toEqual([]);
  });
});
