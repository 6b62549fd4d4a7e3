import { expect, test } from "vitest";
import { checkDryRun, type DryRunScope } from "../../../../../cli/cluster/check/dry-run-check.ts";
import { sidecarArgument, sidecarName } from "../../../../../operator/injection/index.ts";
import { ApiError, type ApiObject } from "../../../../../operator/kubernetes/index.ts";

const sidecar = { name: sidecarName, restartPolicy: "Always", args: [sidecarArgument] };
const asks = ({ metadata }: ApiObject) => metadata.labels?.["spillway.dev/inject"] === "true";
const injected = (pod: ApiObject) => ({ ...pod, spec: { initContainers: [sidecar] } });
const refusal = (message: string) => new ApiError("FORBIDDEN", message, { status: 403 });
const webhookDown = new ApiError("SERVER_ERROR", 'failed calling "pod.inject.spillway.dev"');

/** Runs the check against an admission chain. `labelled` namespaces have the label for sidecars. */
async function check(
  admit: (pod: ApiObject) => ApiObject | ApiError,
  { labelled = [], data = {}, namespace }: Cluster = {},
) {
  const tried = new Set<string | undefined>();
  const labels = { "spillway.dev/inject": "true" };
  const access = {
    list: async () => [
      { metadata: { name: "other" } },
      ...labelled.map((name) => ({ metadata: { name, labels } })),
    ],
    dryRun: async (_: unknown, pod: ApiObject) => {
      tried.add(pod.metadata.namespace);
      return admit(pod);
    },
  } as Parameters<typeof checkDryRun>[0];
  const config = { metadata: { name: "spillway-injection" }, data };
  const scope: DryRunScope = { namespace, operatorNamespace: "system", config };
  return { lines: await checkDryRun(access, scope), tried: [...tried] };
}

interface Cluster {
  readonly labelled?: readonly string[];
  readonly data?: Readonly<Record<string, string>>;
  readonly namespace?: string;
}

test.each<[string, string, (pod: ApiObject) => ApiObject | ApiError]>([
  ["gets a sidecar", "ok", injected],
  ["gets none", "bad", (pod) => pod],
  ["is refused only with a sidecar", "bad", (pod) => (asks(pod) ? refusal("quota") : pod)],
  ["is refused by a part of Spillway", "bad", () => webhookDown],
  ["is refused with and without a sidecar", "skipped", () => refusal("needs a label team")],
  [
    "may not be created by the user",
    "skipped",
    () => refusal('User "ann" cannot create resource "pods" in API group ""'),
  ],
])("a dry-run pod that %s gives the result %s", async (_, status, admit) => {
  expect((await check(admit)).lines).toMatchObject([{ status }]);
});

test("a namespace that rejects the dry-run pod fails the check although others accept it", async () => {
  const admit = (pod: ApiObject) => (pod.metadata.namespace === "b" ? webhookDown : injected(pod));
  const { lines } = await check(admit, { labelled: ["a", "b", "c"] });
  expect(lines).toMatchObject([{ status: "bad", text: expect.stringContaining("namespace b,") }]);
  expect(lines[0]?.text).toContain(webhookDown.message);
});

test.each<[Cluster, readonly string[]]>([
  [{}, ["default"]],
  [{ labelled: ["a", "kube-system", "system"] }, ["a"]],
  [{ labelled: ["a"], namespace: "b" }, ["b"]],
  [{ labelled: ["a"], data: { watchNamespaces: "w" } }, ["w"]],
  [{ namespace: "a", data: { watchNamespaces: "w" } }, []],
  [{ labelled: ["a"], data: { injection: "none" } }, []],
])(
  "dry-run pods are created only where they should get a sidecar: %j",
  async (cluster, namespaces) => {
    expect((await check(injected, cluster)).tried).toEqual(namespaces);
  },
);
