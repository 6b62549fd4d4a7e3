/**
 * Generates docs/images/terminal.svg from the terminal output in the tutorial. A test follows the
 * tutorial, so the picture shows real output.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf } from "../../test/tidy/page-rules.ts";
import { top } from "../../test/tidy/tree.ts";

/** What is shown of the tutorial's commands, each the first time that it prints something. */
const shown = ["up", "status", "explain"] as const;
const [lineHeight, margin, letterWidth] = [20, 24, 8.1] as const;

function escaped(text: string): string {
  return text
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;")
    .replaceAll(" ", "&#160;");
}

/** Names that are different on each machine are long, and say nothing here. */
function shortened(line: string): string {
  return line
    .replace(/\/run\/user\/\d+\/spillway-\w+\//, "…/")
    .replace(/\bKg[\w-]{30,}/g, "Kg13ZWxj…");
}

/** @returns the picture. */
export function terminalPicture(): string {
  const blocks = blocksOf(readFileSync(join(top, "docs/start/tutorial-typescript.md"), "utf8"));
  const lines = shown.flatMap((command) => {
    const at = blocks.findIndex(
      ({ language, text }, index) =>
        language === "sh" &&
        text.startsWith(`npx --no -- spillway ${command} `) &&
        blocks[index + 1]?.language === "text",
    );
    const typed = blocks[at]?.text ?? "";
    const printed = blocks[at + 1]?.text ?? "";
    return [`$ ${typed}`, ...printed.split("\n"), ""].map(shortened);
  });
  const width = Math.ceil(Math.max(...lines.map((line) => line.length)) * letterWidth) + 2 * margin;
  const height = lines.length * lineHeight + 2 * margin;
  const texts = lines.map((line, index) => {
    const colour = line.startsWith("$ ") ? ' fill="#86efac"' : "";
    return `<text x="${margin}" y="${margin + (index + 1) * lineHeight}"${colour}>${escaped(line)}</text>`;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" font-family="ui-monospace, Menlo, Consolas, monospace" font-size="13.5" fill="#e2e8f0" role="img" aria-label="A terminal: spillway up, status and explain">
<rect width="${width}" height="${height}" rx="8" fill="#0f172a"/>
${texts.join("\n")}
</svg>
`;
}
