import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Opens an address in the person's browser, if there is one. The address holds the token, and other
 * users can read command lines, so the browser gets the path of a private file that redirects.
 * @returns A function that removes the file.
 */
export function openBrowser(url: string, temporaryFolder: string): () => void {
  const folder = mkdtempSync(join(temporaryFolder, "spillway-console-"));
  const file = join(folder, "open.html");
  const page = `<!doctype html><meta http-equiv="refresh" content="0;url=${url}">\n`;
  writeFileSync(file, page, { mode: 0o600 });
  // Detached, so that Ctrl-C does not end a browser that this has started.
  spawn(process.platform === "darwin" ? "open" : "xdg-open", [file], {
    stdio: "ignore",
    detached: true,
  })
    .on("error", () => undefined)
    .unref();
  return () => rmSync(folder, { recursive: true, force: true });
}
