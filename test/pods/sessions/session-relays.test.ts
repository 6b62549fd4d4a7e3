/**
 * Runs the lifecycle tests of shared sessions through two relays, and deletes one relay as each
 * test begins. Then the relays are scaled, removed and added again.
 */
import { beforeEach, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { peersOf } from "../inside-pod.ts";
import { kubectl, kubectlAside, readAside } from "../pod-cluster.ts";
import { killPod } from "../pod-faults.ts";
import { namespace, tier, webs, withoutErrors } from "../shared-sessions-lifecycle.ts";

tier.relay = { replicas: 2 };

interface ListedPod {
  readonly metadata: { readonly name: string; readonly uid: string };
}

async function podsOf(role: "relay" | "relief"): Promise<ListedPod["metadata"][]> {
  const args = ["-n", namespace, "pods", "-l", `spillway.dev/${role}=${tier.name}`];
  return (await readAside<{ items: ListedPod[] }>(args)).items.map(({ metadata }) => metadata);
}

/** Waits until there are so many relay pods, and all are ready. @returns their names. */
function readyRelays(count: number): Promise<string[]> {
  const status = [
    "-n",
    namespace,
    "get",
    "tier",
    tier.name,
    "-o",
    "jsonpath={.status.readyRelays}",
  ];
  return eventually(
    async () => {
      const relays = await podsOf("relay");
      expect([relays.length, Number(await kubectlAside(status))]).toEqual([count, count]);
      return relays.map(({ name }) => name);
    },
    { timeoutMs: 180_000, intervalMs: 1_000, what: `${String(count)} ready relays` },
  );
}

/** Waits until each front is connected to so many relays and relief pods. */
async function frontsConnectTo(expected: Record<"relay" | "relief", number>): Promise<void> {
  for (const name of webs) {
    await eventually(
      async () => {
        const ids = peersOf({ namespace, name }).flatMap((it) => (it.connected ? it.id : []));
        const countOf = async (role: "relay" | "relief") =>
          (await podsOf(role)).filter(({ uid }) => ids.includes(uid)).length;
        expect({ relay: await countOf("relay"), relief: await countOf("relief") }).toEqual(
          expected,
        );
        return true;
      },
      { timeoutMs: 120_000, intervalMs: 2_000, what: `the connections of ${name}` },
    );
  }
}

let deletions = 0;

function deleteRelay(relays: readonly string[]): void {
  deletions += 1;
  kubectl(["-n", namespace, "delete", "pod", relays[deletions % 2] ?? "", "--wait=false"]);
}

beforeEach(async ({ task }) => {
  const relays = await readyRelays(2);
  // The log of a pod that is being created cannot be read.
  if (!task.name.startsWith("no log")) deleteRelay(relays);
});

test("fronts are connected to the relays, and to no relief pod", async () => {
  await readyRelays(2);
  await frontsConnectTo({ relay: 2, relief: 0 });
});

test("no call fails while the relays are deleted, scaled and restarted", async () => {
  await withoutErrors("written while relays come and go", async () => {
    deleteRelay(await readyRelays(2));
    kubectl(["-n", namespace, "scale", "tier", tier.name, "--replicas=3"]);
    await readyRelays(3);
    kubectl(["-n", namespace, "scale", "tier", tier.name, "--replicas=2"]);
    const rollout = ["-n", namespace, "rollout"];
    kubectl([...rollout, "restart", "deployment/sessions-relay"]);
    await kubectlAside([...rollout, "status", "deployment/sessions-relay"], { timeoutMs: 240_000 });
    await readyRelays(2);
  });
});

test("sessions outlive a relay that is killed", async () => {
  const [name = ""] = await readyRelays(2);
  killPod({ namespace, name });
  for (const web of webs) {
    expect(await tier.statuses(web, { verb: "read", to: 200 })).toEqual({ 200: 200 });
  }
});

test("no call fails while `relay` is removed and added again, and nothing is left of it", async () => {
  const { relay } = tier;
  const relief = { expansion: { minReplicas: 3, maxReplicas: 3 } };
  await withoutErrors("written while relay is removed and added", async () => {
    tier.relay = undefined;
    tier.apply(relief);
    await readyRelays(0);
    await frontsConnectTo({ relay: 0, relief: 3 });
    const all = ["get", "deploy,pdb,netpol", "-l", "spillway.dev/relay", "-o", "name"];
    expect(kubectl(["-n", namespace, ...all])).toBe("");
    tier.relay = relay;
    tier.apply(relief);
    await readyRelays(2);
    await frontsConnectTo({ relay: 2, relief: 0 });
  });
});
