/**
 * Makes the commands in a message go to the cluster that the message is about. Pasted without a
 * context, they would go to the current one, which may be production.
 *
 * The operator cannot know these options, so they are added to its finished messages, and to those
 * about pods. A message that may have users' text is built with `aimed` instead.
 */
import type { KubeconfigOptions } from "../../operator/kubernetes/index.ts";
import { shellWord } from "../printable.ts";

/** It is a user's text. */
const quotation = /"(?:[^"\\]|\\.)*"/;
const commandStart =
  /\b(?:kubectl(?= [-a-z])|(?:spillway [a-z]+|helm upgrade \S+ \S+) -n [-\w]+|spillway check)/;
const quotationOrCommand = new RegExp(`${quotation.source}|${commandStart.source}`, "g");

/** Apply it once, where a message leaves the code that knows the cluster. */
export function withAimedCommands(text: string, kubeconfig: KubeconfigOptions): string {
  return text.replaceAll(quotationOrCommand, (found) =>
    found.startsWith('"') ? found : aimed(found, kubeconfig),
  );
}

/** Adds the options of a cluster to the first words of a command, or to its `-n NAMESPACE`. */
export function aimed(words: string, { path, context }: KubeconfigOptions): string {
  const contextOption = words.startsWith("helm ") ? "--kube-context" : "--context";
  const options = [
    ...(path ? ["--kubeconfig", path] : []),
    ...(context ? [contextOption, context] : []),
  ];
  return [words, ...options.map(shellWord)].join(" ");
}
