/** Kubernetes lowers the memory limit of a running sidecar, as a vertical autoscaler may. */
import { afterAll, expect, test } from "vitest";
import { sidecarName } from "../../../operator/injection/index.ts";
import { eventually } from "../../support/eventually.ts";
import { installChart, optedInNamespace, removeResources, rolledOut } from "../installed.ts";
import { kubectl, kubectlAside, readAside } from "../pod-cluster.ts";
import { asksDeployment, Producers } from "../producers.ts";
import { apply, applyPrograms } from "../program-pods.ts";
import { applyRoute } from "../route.ts";

const namespace = "resize";
const limit = "200Mi";

interface ContainerStatus {
  readonly name: string;
  readonly restartCount: number;
  readonly resources?: { readonly limits?: { readonly memory?: string } };
}

async function sidecarOf(pod: string): Promise<ContainerStatus | undefined> {
  type Pod = { readonly status: { readonly initContainerStatuses: readonly ContainerStatus[] } };
  const { status } = await readAside<Pod>(["-n", namespace, "pod", pod]);
  return status.initContainerStatuses.find(({ name }) => name === sidecarName);
}

async function backlog(pod: string, ...args: string[]): Promise<string[]> {
  const exec = ["-n", namespace, "exec", pod, "-c", "app-0", "--", "node", "/programs/backlog.ts"];
  return (await kubectlAside([...exec, ...args], { timeoutMs: 120_000 })).trim().split("\n");
}

afterAll(() => void kubectl(["delete", "namespace", namespace, "--wait=false"]));

test("a sidecar whose memory limit is lowered in place refuses jobs, and loses none", async () => {
  installChart();
  removeResources();
  optedInNamespace(namespace);
  applyPrograms(namespace);
  applyRoute(namespace);
  apply(namespace, [asksDeployment(1, 2)]);
  rolledOut(namespace, ["asks"]);
  const pod = new Producers(namespace).pod();
  const resources = { requests: { memory: "64Mi" }, limits: { memory: limit } };
  const patch = JSON.stringify({ spec: { initContainers: [{ name: sidecarName, resources }] } });
  kubectl(["-n", namespace, "patch", "pod", pod, "--subresource=resize", "-p", patch]);
  await eventually(async () => (await sidecarOf(pod))?.resources?.limits?.memory === limit);

  // These jobs fit into the limit with which the sidecar has started.
  const ids = await backlog(pod, "add", "50000", "4500");
  expect(ids.pop()).toMatch(/^refused: QUEUE_FULL/);
  const [counts = ""] = await backlog(pod, "count");
  expect(JSON.parse(counts)).toMatchObject({ ready: ids.length });
  expect(await sidecarOf(pod)).toMatchObject({ restartCount: 0 });
}, 600_000);
