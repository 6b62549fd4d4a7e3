/** The configurations that make the API server send new pods and evictions to the webhook. */
import { type Manifest, ownObjects } from "../manifests/index.ts";
import { apiGroup } from "../../resources/index.ts";
import { type InjectionScope, namespaceExpressions } from "./injection-scope.ts";
import { noMirror, optInSelectors } from "./rules/opt-in.ts";
import { lacksParts } from "./sidecar/lacks-parts.ts";

export interface WebhookOptions extends InjectionScope {
  /** Name of the Service. @default "spillway-webhook" */
  readonly service?: string;
}

export const webhookPath = "/inject";

/** How long the API server waits for the webhook before it refuses a pod that opted in. */
const timeoutSeconds = 5;

/**
 * Two webhooks: one for pods whose namespace opted in, and one for pods that opted in themselves.
 * No other pod depends on them. The operator fills in `caBundle`.
 */
export function mutatingWebhook(options: WebhookOptions): Manifest {
  const { operatorNamespace, service = "spillway-webhook" } = options;
  const shared = {
    admissionReviewVersions: ["v1"],
    clientConfig: {
      service: { namespace: operatorNamespace, name: service, path: webhookPath, port: 443 },
    },
    failurePolicy: "Fail",
    matchPolicy: "Equivalent",
    matchConditions: [noMirror, lacksParts],
    reinvocationPolicy: "IfNeeded",
    rules: [
      {
        apiGroups: [""],
        apiVersions: ["v1"],
        operations: ["CREATE"],
        resources: ["pods"],
        scope: "Namespaced",
      },
    ],
    sideEffects: "None",
    timeoutSeconds,
  };
  const name = `inject.${apiGroup}`;
  return {
    apiVersion: "admissionregistration.k8s.io/v1",
    kind: "MutatingWebhookConfiguration",
    metadata: { name },
    webhooks: optInSelectors.map(({ name: optIn, namespaceSelector, ...selectors }) => ({
      ...shared,
      name: `${optIn}.${name}`,
      ...selectors,
      namespaceSelector: {
        ...namespaceSelector,
        matchExpressions: [
          ...("matchExpressions" in namespaceSelector ? namespaceSelector.matchExpressions : []),
          ...namespaceExpressions(options),
        ],
      },
    })),
  };
}

/**
 * The webhook that makes evictions wait (sidecar/terms/evictions.ts). An eviction has no labels, so
 * those of all pods arrive. The operator fills in `caBundle` and the path, which is a secret: a
 * review has effects, and the API server does not authenticate itself.
 */
export function evictionWebhook(options: WebhookOptions): Manifest {
  const { operatorNamespace: namespace, service = ownObjects.webhookService } = options;
  const rule = { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"] };
  const webhook = {
    name: ownObjects.evictionWebhook,
    admissionReviewVersions: ["v1"],
    clientConfig: { service: { namespace, name: service, port: 443 } },
    failurePolicy: "Ignore",
    namespaceSelector: { matchExpressions: namespaceExpressions(options) },
    rules: [{ ...rule, resources: ["pods/eviction"], scope: "Namespaced" }],
    sideEffects: "NoneOnDryRun",
    timeoutSeconds: 2,
  };
  return {
    apiVersion: "admissionregistration.k8s.io/v1",
    kind: "ValidatingWebhookConfiguration",
    metadata: { name: ownObjects.evictionWebhook },
    webhooks: [webhook],
  };
}
