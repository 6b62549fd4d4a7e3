import { tryPrivateFolder } from "../../../runtime/process/private-folder.ts";
import { LocalError } from "../local-error.ts";

/** @throws {LocalError} `STATE_FOLDER_UNSAFE` if the folder cannot be made private. */
export function makePrivateFolder(path: string): void {
  const why = tryPrivateFolder(path);
  if (why === undefined) return;
  const text = `${path} cannot be used for the state of spillway up: ${why}`;
  const remedy = "Remove it, or set XDG_RUNTIME_DIR to your own folder.";
  throw new LocalError("STATE_FOLDER_UNSAFE", [{ text, remedy }]);
}
