import { hash } from "node:crypto";

/** The SHA-256 of a string, with one character for each byte. That is faster than a `Buffer`. */
export function hashOf(text: string): string {
  return hash("sha256", text, "binary");
}
