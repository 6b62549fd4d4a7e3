import { expect, test } from "vitest";
import { withAimedCommands } from "../../../../cli/cluster/aimed-commands.ts";

const kubeconfig = { path: "my files/config", context: "staging" };
const options = "--kubeconfig 'my files/config' --context staging";

test("each command in a message names the kubeconfig and the context, quoted", () => {
  const text =
    "spillway redrive -n my-shop mails --all, spillway check, or kubectl get a | kubectl -n b c";
  expect(withAimedCommands(text, kubeconfig)).toBe(
    `spillway redrive -n my-shop ${options} mails --all, spillway check ${options}, or ` +
      `kubectl ${options} get a | kubectl ${options} -n b c`,
  );
});

test("a user's text stays as it is, also if it looks like a command", () => {
  const text = `the paused tenant ${JSON.stringify('a" kubectl get b')} waits`;
  expect(withAimedCommands(text, kubeconfig)).toBe(text);
});

test("Helm gets the context under its own name for it", () => {
  const command = "helm upgrade mine helm/spillway -n platform";
  expect(withAimedCommands(`${command} --take-ownership`, { context: "staging" })).toBe(
    `${command} --kube-context staging --take-ownership`,
  );
});
