/**
 * The pod's projected ServiceAccount token. The kubelet replaces the file while the pod runs, so it
 * is read again for each use and never cached beyond its stream.
 */
import { readFile } from "node:fs/promises";
import { ControlError } from "./control-error.ts";
import { errorMessage } from "../../runtime/error-message.ts";

/** The limit on `Authenticate.token`. */
export const maxTokenBytes = 16 * 1024;

/** @throws {ControlError} `TOKEN_UNREADABLE`. The message names the file, never its content. */
export async function readToken(file: string): Promise<string> {
  let text: string;
  try {
    text = await readFile(file, "utf8");
  } catch (cause) {
    const reason = errorMessage(cause);
    throw new ControlError("TOKEN_UNREADABLE", `the token cannot be read: ${reason}`, { cause });
  }
  const token = text.trim();
  if (token === "" || token.length > maxTokenBytes) {
    const size = `${String(token.length)} characters`;
    const bound = `1 to ${String(maxTokenBytes)}`;
    throw new ControlError("TOKEN_UNREADABLE", `the token in ${file} has ${size}, not ${bound}`);
  }
  return token;
}
