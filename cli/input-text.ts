/** Text that a person names by a file, or by `-` for standard input. */
import { createReadStream } from "node:fs";
import { InputError } from "./input-error.ts";
import { errorMessage } from "../runtime/error-message.ts";

/** Longest text, bytes; manifests of a whole cluster fit. */
const maxBytes = 64 * 2 ** 20;

/** How it is told in messages. */
export function inputName(file: string): string {
  return file === "-" ? "standard input" : file;
}

/**
 * Reads a text to its end.
 * @throws {InputError} `INPUT_UNREADABLE`; `INPUT_INVALID` when it is too long.
 */
export async function readInput(file: string): Promise<string> {
  const stream: AsyncIterable<unknown> = file === "-" ? process.stdin : createReadStream(file);
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  try {
    for await (const chunk of stream) {
      if (!Buffer.isBuffer(chunk)) continue;
      sizeBytes += chunk.length;
      if (sizeBytes > maxBytes) break;
      chunks.push(chunk);
    }
  } catch (cause) {
    const said = errorMessage(cause);
    const problem = `${inputName(file)} cannot be read: ${said}. Write the name of a file, or - for standard input.`;
    throw new InputError("INPUT_UNREADABLE", [problem], { cause });
  }
  if (sizeBytes <= maxBytes) return Buffer.concat(chunks).toString("utf8");
  const bound = `at most ${String(maxBytes)} bytes are allowed`;
  throw new InputError("INPUT_INVALID", [`${inputName(file)} is too long (${bound}). Split it.`]);
}
