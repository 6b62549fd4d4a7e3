import { expect, test } from "vitest";
import { keyHash } from "../../../../../../sidecar/sessions/store/records/key-hash.ts";

const hex = (text: string): string =>
  Object.values(keyHash(new TextEncoder().encode(text)))
    .map((half) => half.toString(16).padStart(8, "0"))
    .join("");

test("key hashes match another implementation of MurmurHash3", () => {
  // Of the Python package mmh3 5.3.2, `hash64(text, 0xc0a1e5ce)`.
  expect(hex("")).toBe("a3b2ad2e01709636");
  expect(hex("dynomite")).toBe("e509f66759a1e19c");
  expect(hex("session:1")).toBe("72c359fbc5950928");
  expect(hex("0123456789abcdef")).toBe("e2422ee0539fdb42");
  expect(hex("0123456789abcdef0")).toBe("d53be24cf0a1e318");
  expect(hex("x".repeat(100))).toBe("afbc2780efba4b13");
});
