/** `spillway inject`: adds sidecars to manifests, for clusters that do not inject them. */
import { createReadStream } from "node:fs";
import type { Command } from "commander";
import { at, stringsAt } from "../../operator/injection/index.ts";
import { ownObjects } from "../../operator/manifests/index.ts";
import { errorMessage } from "../../runtime/error-message.ts";
import { aimed, readInjectionSettings } from "../cluster/index.ts";
import type { CommandContext } from "./command-context.ts";
import { reportingErrors, exitCode } from "../exit-code.ts";
import { injectManifests } from "../inject-manifests.ts";
import { InputError } from "../input-error.ts";
import {
  addKubeconfigOptions,
  addOperatorNamespaceOption,
  type ClusterFlags,
  kubeconfigOf,
} from "./cluster-flags.ts";
import { readYaml } from "../yaml-text.ts";

interface InjectFlags extends ClusterFlags {
  readonly filename: string;
  readonly settings?: string;
  readonly operatorNamespace: string;
}

export function injectCommand(program: Command, { onDone }: CommandContext): void {
  const command = program
    .command("inject")
    .description("Add a sidecar to every pod in manifests, and print them.")
    .requiredOption("-f, --filename <file>", "manifests in YAML or JSON. - means standard input")
    .option(
      "--settings <file>",
      `file with the ConfigMap ${ownObjects.injection} (default: read it from the cluster)`,
    );
  addOperatorNamespaceOption(command);
  addKubeconfigOptions(command).action(async (flags: InjectFlags) => {
    const code = await reportingErrors(async () => {
      const text = await readInput(flags.filename);
      const settings = await settingsOf(flags);
      const name = inputName(flags.filename);
      const { text: printed, podCount, documentCount } = injectManifests(name, text, settings);
      process.stdout.write(printed);
      if (podCount === 0) {
        const documents = documentCount === 1 ? "1 document" : `${documentCount} documents`;
        process.stderr.write(
          `spillway: ${name} has ${documents}, but no pods. Nothing was added.\n`,
        );
      }
      return exitCode.done;
    });
    onDone(code);
  });
}

async function settingsOf(flags: InjectFlags): Promise<Readonly<Record<string, string>>> {
  const { settings: file, operatorNamespace } = flags;
  if (file === undefined) return readInjectionSettings(kubeconfigOf(flags), operatorNamespace);
  const { values } = readYaml(inputName(file), await readInput(file));
  const found = values.find(
    (it) =>
      at(it, ["kind"]) === "ConfigMap" && at(it, ["metadata", "name"]) === ownObjects.injection,
  );
  if (found !== undefined) return Object.fromEntries(stringsAt(found, ["data"]));
  const kubectl = aimed("kubectl", kubeconfigOf(flags));
  const remedy = `Print it with: ${kubectl} get configmap ${ownObjects.injection} -n ${operatorNamespace} -o yaml`;
  const problem = `${inputName(file)} has no ConfigMap ${ownObjects.injection}. ${remedy}`;
  throw new InputError("INPUT_INVALID", [problem]);
}

/** Enough for the manifests of a whole cluster. */
const maxBytes = 64 * 2 ** 20;

/** The input's name in messages. */
function inputName(file: string): string {
  return file === "-" ? "standard input" : file;
}

/** @throws {InputError} `INPUT_UNREADABLE`, or `INPUT_INVALID` if the input is too long. */
async function readInput(file: string): Promise<string> {
  const stream: AsyncIterable<unknown> = file === "-" ? process.stdin : createReadStream(file);
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  try {
    for await (const chunk of stream) {
      if (!Buffer.isBuffer(chunk)) continue;
      sizeBytes += chunk.length;
      if (sizeBytes > maxBytes) break;
      chunks.push(chunk);
    }
  } catch (cause) {
    const reason = errorMessage(cause);
    const problem = `${inputName(file)} cannot be read: ${reason}. Write the name of a file, or - for standard input.`;
    throw new InputError("INPUT_UNREADABLE", [problem], { cause });
  }
  if (sizeBytes <= maxBytes) return Buffer.concat(chunks).toString("utf8");
  const bound = `at most ${String(maxBytes)} bytes are allowed`;
  throw new InputError("INPUT_INVALID", [`${inputName(file)} is too long (${bound}). Split it.`]);
}
