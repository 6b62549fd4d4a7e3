/**
 * Makes the commands in a message go to the cluster that the message is about. Pasted without a
 * context, they would go to the current one, which may be production.
 *
 * Messages are written without these options, also those of the operator, which cannot know them.
 */
import type { KubeconfigOptions } from "../../operator/kubernetes/index.ts";
import { shellWord } from "../printable.ts";

/** A quotation, which is a user's text, or the start of a command. */
const quotationOrCommand =
  /"(?:[^"\\]|\\.)*"|\b(?:kubectl(?= [-a-z])|spillway [a-z]+ -n [-\w]+|spillway check)/g;

/** Apply it once, where a message leaves the code that knows the cluster. */
export function withAimedCommands(text: string, { path, context }: KubeconfigOptions): string {
  const options = [
    ...(path ? ["--kubeconfig", path] : []),
    ...(context ? ["--context", context] : []),
  ];
  return text.replaceAll(quotationOrCommand, (found) =>
    found.startsWith('"') ? found : [found, ...options.map(shellWord)].join(" "),
  );
}
