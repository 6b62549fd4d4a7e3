/** Reads and watches a sidecar's configuration file. */
import { readFileSync, watch } from "node:fs";
import { basename, dirname } from "node:path";
import { CodedError } from "../../runtime/pure/coded-error.ts";
import type { NodeConfig } from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { type ConfigFailure, parseNodeConfig } from "./node-config.ts";
import { errorMessage } from "../../runtime/error-message.ts";

/** `CONFIG_UNREADABLE`: the file could not be read. `CONFIG_INVALID`: its content is refused. */
export type ConfigErrorCode = "CONFIG_UNREADABLE" | "CONFIG_INVALID";

/** The message names the file, line, field, value and limit. */
export class ConfigError extends CodedError<ConfigErrorCode> {}

/**
 * Reads and checks a configuration file.
 * @throws {ConfigError} `CONFIG_UNREADABLE`, `CONFIG_INVALID`.
 */
export function readNodeConfig(file: string): NodeConfig {
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch (error) {
    const reason = errorMessage(error);
    throw new ConfigError("CONFIG_UNREADABLE", `${file} cannot be read: ${reason}`, {
      cause: error,
    });
  }
  const result = parseNodeConfig(text);
  if (!result.ok) {
    throw new ConfigError("CONFIG_INVALID", formatFailure(file, result.failure));
  }
  return result.value;
}

function formatFailure(file: string, failure: ConfigFailure): string {
  const at = failure.line === undefined ? file : `${file}:${failure.line}`;
  const field = failure.fieldPath === "" ? "the configuration" : failure.fieldPath;
  const value = failure.value === undefined ? "" : ` (it is ${JSON.stringify(failure.value)})`;
  const allowed = failure.allowed === undefined ? "" : `; allowed: ${failure.allowed}`;
  return `${at}: ${field} ${failure.rule}${value}${allowed}`;
}

/** Editors and `rename` cause several events for one change, so events are debounced. */
const debounceMs = 20;

/**
 * Calls `onChange` after each change of the file, including its replacement by a rename.
 * @returns a function that stops watching.
 */
export function watchNodeConfig(file: string, onChange: () => void): () => void {
  let timer: NodeJS.Timeout | undefined;
  const watcher = watch(dirname(file), (_event, name) => {
    if (name === null || name === basename(file)) {
      clearTimeout(timer);
      timer = setTimeout(onChange, debounceMs);
    }
  });
  // The folder is deleted when `spillway up` ends, so there is nothing left to watch.
  watcher.on("error", () => watcher.close());
  return () => {
    clearTimeout(timer);
    watcher.close();
  };
}
