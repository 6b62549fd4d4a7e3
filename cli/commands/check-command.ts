/** `spillway check`: verifies a cluster's setup and prints one line for each check. */
import type { Command } from "commander";
import { formatCheckLines, runChecks } from "../cluster/index.ts";
import type { CommandContext } from "./command-context.ts";
import { reportingErrors, exitCode } from "../exit-code.ts";
import {
  addKubeconfigOptions,
  addOperatorNamespaceOption,
  type ClusterFlags,
  kubeconfigOf,
  parseNamespace,
} from "./cluster-flags.ts";
import { printable } from "../printable.ts";

interface CheckFlags extends ClusterFlags {
  readonly operatorNamespace: string;
}

export function checkCommand(program: Command, { onDone, version }: CommandContext): void {
  const command = program
    .command("check")
    .description("Check whether the cluster is set up correctly.")
    .option("-n, --namespace <name>", "check only pods of this namespace", parseNamespace);
  addOperatorNamespaceOption(command);
  addKubeconfigOptions(command).action(async (flags: CheckFlags) => {
    const { namespace, operatorNamespace } = flags;
    const kubeconfig = kubeconfigOf(flags);
    const code = await reportingErrors(async () => {
      const nowEpochMs = Date.now();
      const options = { kubeconfig, namespace, operatorNamespace, nowEpochMs, version };
      const lines = await runChecks(options);
      process.stdout.write(printable(formatCheckLines(lines)));
      return lines.some(({ status }) => status === "bad") ? exitCode.bad : exitCode.done;
    });
    onDone(code);
  });
}
