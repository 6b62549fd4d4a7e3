/** Exchanges messages with the child processes that a benchmark measures. */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";

/** @returns the next message. @throws {Error} when the process ends instead. */
export async function nextMessage<T>(child: ChildProcess, name: string): Promise<T> {
  const stop = new AbortController();
  try {
    const ended = once(child, "exit", { signal: stop.signal }).then(([code]) => {
      throw new Error(`the process of ${name} ended with ${String(code)}`);
    });
    const [message] = await Promise.race([once(child, "message", { signal: stop.signal }), ended]);
    return message as T;
  } finally {
    stop.abort();
  }
}

/** @returns the answer to a message. */
export async function askChild<T>(child: ChildProcess, request: object, name: string): Promise<T> {
  const answer = nextMessage<T>(child, name);
  child.send(request);
  return answer;
}
