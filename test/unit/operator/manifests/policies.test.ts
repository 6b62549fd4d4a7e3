/** The rules themselves are tried on an API server, in `test/cluster`. */
import { describe, expect, test } from "vitest";
import {
  installedPolicies,
  operatorBudgetPolicy,
  operatorDeletionPolicy,
  operatorInterimPolicy,
  operatorRelayPolicy,
  operatorReliefPolicy,
} from "../../../../operator/injection/index.ts";
import {
  deputyPolicy,
  operatorConfigMapPolicy,
  operatorPodPolicy,
  operatorReplicaSetPolicy,
  operatorScalePolicy,
  operatorSecretPolicy,
  operatorTierPolicy,
} from "../../../../operator/manifests/index.ts";
import {
  configMapRefusals,
  deletionRefusals,
  evictionRefusal,
  deploymentDeletionRefusal,
  deputyRefusals,
  interimRefusals,
  networkRefusals,
  podRefusals,
  refusingPolicies,
  relayRefusals,
  reliefRefusals,
  scaleRefusal,
  secretRefusals,
  unscaledNamespaces,
} from "../../../cluster/policy-refusals.ts";
import { replicaSetRefusals } from "../../../cluster/replica-set-refusals.ts";

const operator = { namespace: "spillway-system", serviceAccount: "spillway-operator" };

const isPolicy = ({ kind }: { kind: string }) => kind === "ValidatingAdmissionPolicy";

describe("the admission policies", () => {
  test.each([
    ["deputy", deputyPolicy()],
    ["operator's pods", operatorPodPolicy(operator)],
    ["operator's ConfigMaps", operatorConfigMapPolicy(operator)],
    ["operator's Secrets", operatorSecretPolicy(operator)],
    ["operator's scaling", operatorScalePolicy(operator)],
    ["operator's ReplicaSets", operatorReplicaSetPolicy(operator)],
    ["operator's StatefulSets", operatorReliefPolicy(operator)],
    ["operator's Deployments", operatorRelayPolicy(operator)],
    ["operator's NetworkPolicies", operatorRelayPolicy(operator).slice(3)],
    ["operator's budgets", operatorBudgetPolicy(operator)],
    ["operator's deletions", operatorDeletionPolicy(operator)],
  ])("%s: fails closed, and has a binding that denies", (_, manifests) => {
    const [policy, binding] = manifests;
    expect(policy).toMatchObject({ spec: { failurePolicy: "Fail" } });
    expect(binding).toMatchObject({
      spec: { policyName: policy?.metadata.name, validationActions: ["Deny"] },
    });
  });

  test.each([
    operatorPodPolicy,
    operatorTierPolicy,
    operatorConfigMapPolicy,
    operatorSecretPolicy,
    operatorScalePolicy,
    operatorReplicaSetPolicy,
    operatorReliefPolicy,
    operatorRelayPolicy,
    operatorInterimPolicy,
    operatorBudgetPolicy,
    operatorDeletionPolicy,
  ])("%o applies only to the operator's service account", (policy) => {
    expect(JSON.stringify(policy(operator))).toContain(
      "request.userInfo.username == 'system:serviceaccount:spillway-system:spillway-operator'",
    );
  });
});

describe("the table of policy refusals", () => {
  const [deputy] = deputyPolicy();
  const [pods] = operatorPodPolicy(operator);
  const [tiers] = operatorTierPolicy(operator);
  const [configMaps] = operatorConfigMapPolicy(operator);
  const [secrets] = operatorSecretPolicy(operator);
  const [scale] = operatorScalePolicy(operator);
  const [replicaSets] = operatorReplicaSetPolicy(operator);
  const [reliefs] = operatorReliefPolicy(operator);
  const [relays, network] = operatorRelayPolicy(operator).filter(isPolicy);
  const [interim] = operatorInterimPolicy(operator);
  const [budgets] = operatorBudgetPolicy(operator);
  const [deletions] = operatorDeletionPolicy(operator);

  test("names every installed validating policy", () => {
    expect(refusingPolicies).toEqual({
      deputy: deputy?.metadata.name,
      pods: pods?.metadata.name,
      tiers: tiers?.metadata.name,
      configMaps: configMaps?.metadata.name,
      secrets: secrets?.metadata.name,
      scale: scale?.metadata.name,
      replicaSets: replicaSets?.metadata.name,
      reliefs: reliefs?.metadata.name,
      relays: relays?.metadata.name,
      interim: interim?.metadata.name,
      network: network?.metadata.name,
      budgets: budgets?.metadata.name,
      deletions: deletions?.metadata.name,
    });
    const names = installedPolicies(operator)
      .filter(isPolicy)
      .map(({ metadata }) => metadata.name);
    expect(new Set(names)).toEqual(new Set(Object.values(refusingPolicies)));
  });

  test.each([
    ["pods", pods, podRefusals],
    ["ConfigMaps", configMaps, configMapRefusals],
    ["Secrets", secrets, secretRefusals],
    ["ReplicaSets", replicaSets, replicaSetRefusals],
    ["StatefulSets", reliefs, reliefRefusals],
    ["Deployments", relays, relayRefusals],
    ["interim pods", interim, interimRefusals],
    ["NetworkPolicies", network, networkRefusals],
    ["deletions", deletions, [...deletionRefusals, deploymentDeletionRefusal, evictionRefusal]],
  ])("has every message of the policy on %s, and no other", (_, policy, refusals) => {
    const { validations } = policy?.["spec"] as { validations: { message: string }[] };
    expect(new Set(refusals.map(({ says }) => says))).toEqual(
      new Set(validations.map(({ message }) => message)),
    );
  });

  test("names the namespaces in which the operator scales nothing", () => {
    const { validations } = scale?.["spec"] as { validations: { expression: string }[] };
    const [, list] = /request.namespace in \[(.*)\]/.exec(validations[0]?.expression ?? "") ?? [];
    expect(list).toBe(unscaledNamespaces.map((name) => `'${name}'`).join(", "));
    for (const name of unscaledNamespaces) expect(scaleRefusal(name).says).toContain(name);
  });

  test("matches the message of the deputy policy", () => {
    const { validations } = deputy?.["spec"] as { validations: { messageExpression: string }[] };
    const [{ messageExpression } = { messageExpression: "" }, ...others] = validations;
    expect(others).toEqual([]);
    const words = [...messageExpression.matchAll(/'([^']*)'/g)].map(([, word = ""]) => word);
    expect(words.length).toBeGreaterThan(3);
    for (const { says } of Object.values(deputyRefusals)) {
      for (const word of words) expect(says).toContain(word);
    }
  });
});
