import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Collects garbage at once. Source: V8, `src/extensions/gc-extension.cc`. */
export type GarbageCollector = (options: {
  readonly type: "major" | "minor";
  /** Also frees the pages that V8 would retain for reuse. Takes three times as long. */
  readonly flavor?: "last-resort";
}) => void;

/**
 * Returns V8's `gc` in a program that was started without `--expose-gc`. Setting a flag at run time
 * is documented as unsafe if the running VM relies on it, but this flag is only read when a context
 * is created.
 */
export function garbageCollector(): GarbageCollector {
  setFlagsFromString("--expose-gc");
  const collect: unknown = runInNewContext("gc");
  setFlagsFromString("--no-expose-gc");
  if (!isCollector(collect)) throw new Error("unreachable: a V8 without gc");
  return collect;
}

function isCollector(value: unknown): value is GarbageCollector {
  return typeof value === "function";
}
