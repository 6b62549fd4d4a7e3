/** README.md of the chart: what it installs and every value, made from the values' schema. */
import type { Json } from "../../test/support/manifests.ts";
import { table } from "../pages/page-table.ts";
import { valuesSchema } from "./chart-values-file.ts";

/** Rows of a group's fields, names with dots. */
function valueRows(part: Json, path: string): string[][] {
  return Object.entries<Json>(part.properties ?? {}).flatMap(([name, field]) => {
    const place = path === "" ? name : `${path}.${name}`;
    const isGroup = Object.keys(field.properties ?? {}).length > 0;
    if (isGroup) return valueRows(field, place);
    return [[`\`${place}\``, typeText(field), defaultText(field), field.description]];
  });
}

function typeText(field: Json): string {
  if (field.enum !== undefined) return field.enum.map((word: string) => `\`${word}\``).join(", ");
  switch (field.type) {
    case "integer":
      return `${String(field.minimum)} to ${String(field.maximum)}`;
    case "boolean":
      return "true or false";
    case "array":
      return `list, at most ${String(field.maxItems)}`;
    case "object":
      return field.additionalProperties?.type === "string" ? "map of strings" : "object";
    default:
      return "string";
  }
}

function defaultText({ default: value }: Json): string {
  return value === undefined || value === "" ? "" : `\`${JSON.stringify(value)}\``;
}

/** Tables of the values, one for each group of the first level. */
function valueTables(): string {
  const { properties } = valuesSchema();
  const head = ["value", "type", "default", "meaning"];
  const groups = Object.entries<Json>(properties);
  const isGroup = ([, field]: [string, Json]): boolean =>
    Object.keys(field.properties ?? {}).length > 0;
  const sections = groups.filter(isGroup).map(([name, field]) => {
    return `### ${name}\n\n${field.description}\n\n${table(head, valueRows(field, name))}\n`;
  });
  const single = groups.filter((each) => !isGroup(each));
  const rest = valueRows({ properties: Object.fromEntries(single) }, "");
  return `${sections.join("\n")}\n### Others\n\n${table(head, rest)}\n`;
}

/** @returns helm/spillway/README.md. */
export function chartPage(made: string): string {
  return `<!-- ${made} -->

# The chart spillway

It installs the operator of Spillway and everything that the operator needs. It needs Kubernetes 1.30 or later.
[Install](../../docs/operations/install.md) has every step. See also [upgrade](../../docs/operations/upgrade.md) and
[uninstall](../../docs/operations/install.md#uninstall).

\`\`\`sh
helm install spillway helm/spillway -n spillway-system --create-namespace
helm test spillway -n spillway-system
\`\`\`

## What it installs

| object | what it is for |
|---|---|
| CustomResourceDefinitions | Demand, Capability and SessionTier. They are upgraded with the chart. The chart never deletes them. |
| Deployment \`spillway-operator\`, PodDisruptionBudget | The operator: two replicas, on two nodes if possible. |
| ConfigMap \`spillway-injection\` | Settings of the sidecars. The operator adds its trust bundle. |
| MutatingWebhookConfiguration, Service \`spillway-webhook\` | They add sidecars to pods. |
| ValidatingWebhookConfiguration | It makes the eviction of a queue's last replica wait. |
| ValidatingAdmissionPolicies | They refuse misspelt labels and annotations, and Capabilities that scale what their author may not scale. They also limit what the operator can change. |
| Service \`spillway-control\` | Here the sidecars reach the operator. |
| Service \`spillway-metrics\` | The operator's metrics. |
| ServiceAccount, ClusterRole, Roles | The permissions of the operator. |
| ClusterRoles \`spillway-view\`, \`spillway-edit\` | They extend the cluster's roles view, edit and admin. |
| NetworkPolicy | For the pods of the operator. Your applications are not affected. |
| ServiceMonitor, PodMonitor, PrometheusRule, dashboard | For Prometheus Operator and Grafana. |
| DaemonSet \`spillway-discovery-agent\` | Only if you switch it on. It has its own namespace. |

The names are fixed, so a cluster can have one installation. Helm refuses a second one.

\`helm test\` creates a pod with a sidecar. The pod adds a job to its queue, does the work and compares the result. It runs in
\`test.namespace\`, in the first of \`watchNamespaces\`, or in \`spillway-helm-test\`. That last one is created again for each test. If the
test fails, its Kubernetes Job is kept so that you can look at it. If your registry needs credentials, create their Secret in the namespace of the test,
and set \`test.namespace\`.

## Values

Set only what you want to change. Helm refuses unknown values and values out of range.

${valueTables()}`;
}
