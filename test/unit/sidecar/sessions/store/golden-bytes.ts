import { readFileSync } from "node:fs";

/** Reads `test/golden/NAME.hex`, which has bytes in hexadecimal and comments after `#`. */
export function goldenBytes(name: string): Buffer {
  const source = readFileSync(new URL(`../../../../golden/${name}.hex`, import.meta.url), "utf8");
  return Buffer.from(source.replaceAll(/#.*|\s/g, ""), "hex");
}
