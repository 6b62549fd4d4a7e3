/** Reads a file, or standard input for `-`. */
import { createReadStream } from "node:fs";
import { InputError } from "./input-error.ts";
import { errorMessage } from "../runtime/error-message.ts";

/** Enough for the manifests of a whole cluster. */
const maxBytes = 64 * 2 ** 20;

/** The input's name in messages. */
export function inputName(file: string): string {
  return file === "-" ? "standard input" : file;
}

/** @throws {InputError} `INPUT_UNREADABLE`, or `INPUT_INVALID` if the input is too long. */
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
    const reason = errorMessage(cause);
    const problem = `${inputName(file)} cannot be read: ${reason}. Write the name of a file, or - for standard input.`;
    throw new InputError("INPUT_UNREADABLE", [problem], { cause });
  }
  if (sizeBytes <= maxBytes) return Buffer.concat(chunks).toString("utf8");
  const bound = `at most ${String(maxBytes)} bytes are allowed`;
  throw new InputError("INPUT_INVALID", [`${inputName(file)} is too long (${bound}). Split it.`]);
}
