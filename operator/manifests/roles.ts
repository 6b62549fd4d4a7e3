import type { Manifest, OperatorIdentity } from "./manifest.ts";
import type { InjectionMode } from "./own-objects.ts";
import {
  discoveryAgentRules,
  discoveryAgentWatchRules,
  clusterRules,
  everyNamespaceRules,
  oneNamespaceRules,
  ownRules,
  type PolicyRule,
  watchedRules,
} from "./rules.ts";
import { webhookRules, webhookWatchedRules } from "./webhook-rules.ts";

/** The options of an installation that determine the operator's permissions. */
export interface AccessOptions {
  /** @default "webhook" */
  readonly injection?: InjectionMode;
  /**
   * The namespaces that the operator watches. An empty list means all.
   * @default []
   */
  readonly watchNamespaces?: readonly string[];
  /**
   * The namespace of the discovery agents.
   * @default no agents
   */
  readonly discoveryAgentNamespace?: string;
}

/** The operator's ServiceAccount, roles and bindings. */
export function operatorAccess(
  operator: OperatorIdentity,
  options: AccessOptions = {},
): Manifest[] {
  const { namespace, serviceAccount: name } = operator;
  const { injection = "webhook", watchNamespaces = [], discoveryAgentNamespace } = options;
  const watchesAll = watchNamespaces.length === 0;
  const hasWebhook = injection === "webhook";
  const inWatched = [...watchedRules, ...(hasWebhook ? webhookWatchedRules : [])];
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata: { name, namespace } },
    ...roleWithBinding(operator, { name }, [
      ...clusterRules,
      ...(hasWebhook ? webhookRules : []),
      ...(watchesAll ? [...inWatched, ...everyNamespaceRules] : []),
    ]),
    ...roleWithBinding(operator, { name, namespace }, ownRules),
    ...watchNamespaces.flatMap((watched) =>
      roleWithBinding(operator, { name: `${name}-watched`, namespace: watched }, [
        ...inWatched,
        ...oneNamespaceRules,
      ]),
    ),
    ...(discoveryAgentNamespace === undefined
      ? []
      : roleWithBinding(
          operator,
          { name: `${name}-discovery`, namespace: discoveryAgentNamespace },
          [...discoveryAgentRules, ...(watchesAll ? [] : discoveryAgentWatchRules)],
        )),
  ];
}

/** A role and its binding. They are cluster-scoped if `metadata` has no namespace. */
function roleWithBinding(
  { namespace, serviceAccount }: OperatorIdentity,
  metadata: Manifest["metadata"],
  rules: readonly PolicyRule[],
): Manifest[] {
  const rbac = "rbac.authorization.k8s.io";
  const apiVersion = `${rbac}/v1`;
  const kind = metadata.namespace === undefined ? "ClusterRole" : "Role";
  return [
    { apiVersion, kind, metadata, rules },
    {
      apiVersion,
      kind: `${kind}Binding`,
      metadata,
      roleRef: { apiGroup: rbac, kind, name: metadata.name },
      subjects: [{ kind: "ServiceAccount", name: serviceAccount, namespace }],
    },
  ];
}
