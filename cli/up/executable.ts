import { accessSync, constants, statSync } from "node:fs";
import { delimiter, isAbsolute, join, resolve } from "node:path";

/**
 * Resolves a command as the system would, without starting it.
 * @param command A name to look up in `searchPath`, or a path relative to `folder`.
 * @returns The absolute path, or undefined if there is no such executable file.
 */
export function findExecutable(
  command: string,
  { folder, searchPath }: { readonly folder: string; readonly searchPath: string },
): string | undefined {
  if (command.includes("/")) {
    const path = isAbsolute(command) ? command : resolve(folder, command);
    return isExecutable(path) ? path : undefined;
  }
  return searchPath
    .split(delimiter)
    .map((part) => join(part === "" ? folder : resolve(folder, part), command))
    .find(isExecutable);
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
