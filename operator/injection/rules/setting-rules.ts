/** Rules for the settings, and for conflicts between a pod and the settings. See `rules.ts`. */
import { annotations, ownObjects } from "../../manifests/index.ts";
import { quantityBytes } from "../../../resources/index.ts";
import { expressionInCel, literal } from "../template/cel.ts";
import { evaluateExpression } from "../template/evaluate.ts";
import { sidecarMemory } from "../template/injection.ts";
import { stringsAt } from "../json.ts";
import type { Rule } from "./rules.ts";
import { listensInCel, portsOf } from "./pod-spec-rules.ts";
import {
  type InjectionSettings,
  settingFormats,
  type SettingName,
  settingOf,
} from "../settings.ts";

/** CEL for a setting, or for an empty string if it is missing. */
const settingInCel = (name: string): string => `params.?data[?${literal(name)}].orValue('')`;

const configMap = `ConfigMap ${ownObjects.injection}`;

const badSettings: Rule = {
  name: "badSettings",
  cel: Object.entries(settingFormats)
    .map(([name, format]) => `(${format.cel(settingInCel(name))} ? [] : [${literal(name)}])`)
    .join("\n+ "),
  violations: ({ settings }) => invalidSettings(settings),
  message: {
    problem: `${configMap} in the operator's namespace has no valid {}`,
    remedy: "Install the chart again with `helm upgrade`.",
  },
};

const noTrustBundle: Rule = {
  name: "noTrustBundle",
  cel: `${settingInCel("trustBundle")} == '' ? ['trustBundle'] : []`,
  violations: ({ settings }) => (settingOf(settings, "trustBundle") === "" ? ["trustBundle"] : []),
  message: {
    problem: `${configMap} in the operator's namespace has no {} yet, so a sidecar could not connect to the operator`,
    remedy: "The operator writes it soon after its start. Create the pod again then.",
  },
};

const minLimit = expressionInCel(sidecarMemory.minLimit);
const limit = expressionInCel(sidecarMemory.limit);

const tooLittleMemory: Rule = {
  name: "tooLittleMemory",
  cel: `size(variables.badSettings) == 0 && quantity(${limit}).compareTo(quantity(${minLimit})) < 0 ? [${limit}] : []`,
  violations: (context) => {
    if (invalidSettings(context.settings).length > 0) return [];
    const [needed, allowed] = [sidecarMemory.minLimit, sidecarMemory.limit].map((it) =>
      String(evaluateExpression(it, context)),
    );
    return quantityBytes(allowed ?? "") < quantityBytes(needed ?? "") ? [allowed ?? ""] : [];
  },
  message: {
    problem: `the sidecar's memory limit is too low for its shared memory and its program: {}`,
    remedy: `Raise the annotation ${annotations.memoryLimit}, or lower ${annotations.shmSize}.`,
  },
};

const ownPorts: readonly SettingName[] = ["peerPort", "adminPort", "opsPort"];

const portTaken: Rule = {
  name: "portTaken",
  cel: `[${ownPorts.map(settingInCel).join(", ")}].filter(p, p != '' && variables.annotations[?${literal(annotations.httpPort)}].orValue('') == p)`,
  violations: ({ pod, settings }) => {
    const httpPort = stringsAt(pod, ["metadata", "annotations"]).get(annotations.httpPort);
    return ownPorts.map((name) => settingOf(settings, name)).filter((port) => port === httpPort);
  },
  message: {
    problem: `annotation ${annotations.httpPort} is a port that the sidecar uses: {}`,
    remedy: "Write another port.",
  },
};

const applicationPortTaken: Rule = {
  name: "applicationPortTaken",
  cel: `[${ownPorts.map(settingInCel).join(", ")}].filter(o, ${listensInCel("o")})`,
  violations: ({ pod, settings }) => {
    const taken = portsOf(pod);
    return ownPorts.map((name) => settingOf(settings, name)).filter((it) => taken.has(Number(it)));
  },
  message: {
    problem: "a container of the pod has a port that the sidecar uses: {}",
    remedy:
      "Change the port of the application, or those of all sidecars with the chart's value sidecar.ports.",
  },
};

/** These apply only to pods that get a sidecar. */
export const settingRules: readonly Rule[] = [
  badSettings,
  noTrustBundle,
  tooLittleMemory,
  portTaken,
  applicationPortTaken,
];

/** The names of the settings that are missing or malformed. */
function invalidSettings(settings: InjectionSettings): string[] {
  return Object.entries(settingFormats)
    .filter(([name, format]) => !format.matches(settingOf(settings, name)))
    .map(([name]) => name);
}
