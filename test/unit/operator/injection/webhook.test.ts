import { expect, test } from "vitest";
import { mutatingWebhook } from "../../../../operator/injection/index.ts";

interface Webhook {
  readonly name: string;
  readonly [field: string]: unknown;
}

const { webhooks } = mutatingWebhook({ operatorNamespace: "spillway-system" }) as unknown as {
  readonly webhooks: readonly Webhook[];
};

test("the webhook is called only for pods that opted in", () => {
  expect(webhooks.map(({ name }) => name)).toEqual([
    "namespace.inject.spillway.dev",
    "pod.inject.spillway.dev",
  ]);
  for (const { namespaceSelector, objectSelector, ...webhook } of webhooks) {
    const selectors = JSON.stringify([namespaceSelector, objectSelector]);
    expect(selectors).toContain('"matchLabels":{"spillway.dev/inject":"true"}');
    expect(selectors).toContain('"values":["kube-system","spillway-system"]');
    expect(webhook).toMatchObject({
      failurePolicy: "Fail",
      sideEffects: "None",
      timeoutSeconds: 5,
      rules: [{ operations: ["CREATE"], resources: ["pods"] }],
    });
  }
});
