/**
 * Groups the errors that have no code of their own by their messages. A group has a code such as
 * `Error:5f3a09c1`, which every filter by code accepts. It ends with a hash, because codes can be
 * read without a token, and a message may hold a secret.
 */
import type { AttemptError } from "../core/job.ts";

/** Such an error arrives with its class name, a push worker's status, or no code at all. */
const standInCode = /^(?:\w{0,40}(?:Error|Exception|ExceptionGroup)|HTTP_\d{3}|UNKNOWN)$/;

/** A word, a number, a UUID, a host name or a mail address. */
const word = /[\w@]+(?:[-.+][\w@]+)*/g;

const maxReadLength = 400;
const maxPatternLength = 120;

export interface MessagePattern {
  readonly code: string;
  /** The first line, with `*` for each word that has a digit or an `@`. */
  readonly message: string;
}

/** @returns undefined if the error has a code of its own. */
export function messagePatternOf({ code = "", message }: AttemptError): MessagePattern | undefined {
  if (!standInCode.test(code)) return undefined;
  const [line = ""] = message.slice(0, maxReadLength).trim().split("\n", 1);
  const pattern = line.replace(word, (it) => (/[\d@]/.test(it) ? "*" : it));
  const shown = pattern.slice(0, maxPatternLength);
  return { code: `${code}:${hashOf(shown)}`, message: shown };
}

/** Whether an error has this code, or belongs to the group with this code. */
export function hasCode(error: AttemptError | undefined, code: string): boolean {
  if (error === undefined) return false;
  if (error.code === code) return true;
  return code.startsWith(`${error.code}:`) && messagePatternOf(error)?.code === code;
}

/** The hash is FNV-1a. It has no key, because all pods must agree on it. */
function hashOf(text: string): string {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return (hash >>> 0).toString(16).padStart(8, "0");
}
