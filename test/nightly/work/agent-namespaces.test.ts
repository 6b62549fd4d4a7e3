/**
 * Network namespaces simulate two hosts, each with two pods behind a bridge. As on most pod
 * networks, a pod's multicast stays within its bridge. Multicast does work between the hosts.
 */
import { execFileSync, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import type { AgentSecurity } from "../../../sidecar/peers/agent/index.ts";
import { createTestCluster } from "../../support/certificates.ts";
import type { DiscoveryLine, DiscoveryProgramOptions } from "./discovery-program.ts";
import { eventually } from "../../support/eventually.ts";
import { canMakeNetworkNamespaces, skipUnless } from "../../support/skip-unless.ts";

const periodMs = 200;
const port = 17_081;
const pods = ["a1", "a2", "b1", "b2"] as const;
type Pod = (typeof pods)[number];
const kubeNodes: Readonly<Record<Pod, string>> = { a1: "a", a2: "a", b1: "b", b2: "b" };

const ip = (...args: string[]): void => {
  execFileSync("ip", args, { stdio: ["ignore", "ignore", "pipe"] });
};

let count = 0;

/** @returns the name of a namespace of a machine or pod. */
function makeCluster(): (of: string) => string {
  count += 1;
  const prefix = `sa-${process.pid}-${count}`;
  const ns = (of: string): string => `${prefix}-${of}`;
  for (const of of ["a", "b", ...pods]) {
    ip("netns", "add", ns(of));
    onTestFinished(() => ip("netns", "delete", ns(of)));
  }
  const cable = (a: string, endA: string, b: string, endB: string): void => {
    const other = ["peer", "name", endB, "netns", ns(b)];
    ip("link", "add", endA, "netns", ns(a), "type", "veth", ...other);
  };
  cable("a", "eth0", "b", "eth0");
  for (const [at, machine] of ["a", "b"].entries()) {
    const inside = ["-n", ns(machine)];
    ip(...inside, "link", "add", "cni0", "type", "bridge", "mcast_snooping", "0");
    ip(...inside, "address", "add", `10.77.${at + 1}.1/24`, "dev", "cni0");
    ip(...inside, "address", "add", `192.168.77.${at + 1}/24`, "dev", "eth0");
    for (const end of ["eth0", "cni0"]) ip(...inside, "link", "set", end, "up");
    for (const [index, pod] of pods.filter((it) => kubeNodes[it] === machine).entries()) {
      const end = `veth${index}`;
      cable(machine, end, pod, "eth0");
      ip(...inside, "link", "set", end, "master", "cni0", "up");
      ip("-n", ns(pod), "address", "add", `10.77.${at + 1}.${index + 2}/24`, "dev", "eth0");
      ip("-n", ns(pod), "link", "set", "eth0", "up");
      ip("-n", ns(pod), "route", "add", "default", "via", `10.77.${at + 1}.1`);
    }
  }
  return ns;
}

interface Running {
  /** Its last line. */
  readonly last: () => DiscoveryLine | undefined;
  readonly kill: () => void;
}

/** Runs a program in a namespace. */
function run(ns: string, options: DiscoveryProgramOptions): Running {
  const program = ["test/nightly/work/discovery-program.ts", JSON.stringify(options)];
  const args = ["netns", "exec", ns, process.execPath, ...program];
  const child = spawn("ip", args, { stdio: ["ignore", "pipe", "inherit"] });
  const kill = (): void => {
    child.kill("SIGKILL");
  };
  onTestFinished(kill);
  let last: DiscoveryLine | undefined;
  createInterface({ input: child.stdout }).on("line", (line) => {
    last = JSON.parse(line) as DiscoveryLine;
  });
  return { last: () => last, kill };
}

async function securities(): Promise<(nodeId: string) => AgentSecurity> {
  const cluster = await createTestCluster();
  const made = await Promise.all(
    ["agent", ...pods].map(async (nodeId) => {
      const leaf = await cluster.leaf(nodeId, {}, nodeId === "agent" ? ["discovery-agent"] : []);
      const { certificatePem: cert, privateKeyPem: key } = leaf;
      const secureContext = { ca: [cluster.ca.certificatePem], cert, key };
      return [nodeId, { clusterId: cluster.clusterId, secureContext }] as const;
    }),
  );
  const all = new Map<string, AgentSecurity>(made);
  return (nodeId) => all.get(nodeId) ?? { clusterId: "", secureContext: {} };
}

const addressOf: Readonly<Record<Pod, string>> = {
  a1: "10.77.1.2",
  a2: "10.77.1.3",
  b1: "10.77.2.2",
  b2: "10.77.2.3",
};
const hostIps: Readonly<Record<string, string>> = { a: "192.168.77.1", b: "192.168.77.2" };

skipUnless(canMakeNetworkNamespaces(), "needs root and `ip netns`: it makes network namespaces")(
  "two hosts whose pods receive only local multicast",
  () => {
    test("discover each other through the agents, and report multicast reach correctly", async () => {
      const ns = makeCluster();
      const securityOf = await securities();
      const start = (pod: Pod) => {
        const kubeNode = kubeNodes[pod];
        const agent = { host: hostIps[kubeNode] ?? "", port };
        const own = { nodeId: pod, kubeNode, address: addressOf[pod], security: securityOf(pod) };
        return run(ns(pod), { type: "sidecar", kubeNodes, periodMs, agent, ...own });
      };
      const sidecars = new Map(pods.map((pod) => [pod, start(pod)]));
      const startAgents = () =>
        ["a", "b"].map((machine) => {
          const place = { host: hostIps[machine] ?? "", port };
          return run(ns(machine), { type: "agent", address: place, security: securityOf("agent") });
        });
      const allKnow = async (farToo: boolean, found: Omit<DiscoveryLine, "type">) => {
        for (const [pod, { last }] of sidecars) {
          await eventually(() => {
            expect(last()?.sources).toEqual(sourcesOf(pod, farToo));
            expect(last()).toMatchObject(found);
            return true;
          });
        }
      };

      // Nobody knows of the other machine: what is known is heard.
      await allKnow(false, { finding: "ALL_HEARD", heard: 1, known: 1 });
      const agents = startAgents();
      await allKnow(true, { finding: "ALL_HEARD", heard: 3, known: 3 });
      // Agents that go take nothing with them but what they brought.
      for (const agent of agents) agent.kill();
      await allKnow(false, { finding: "ALL_HEARD", heard: 1, known: 1 });
      startAgents();
      await allKnow(true, { finding: "ALL_HEARD", heard: 3, known: 3 });
    });
  },
);

/** Whom a pod knows, and how: its neighbour both ways, those of the other machine by the agents. */
function sourcesOf(pod: Pod, farToo: boolean): Record<string, string[]> {
  const isHere = (other: Pod): boolean => kubeNodes[other] === kubeNodes[pod];
  const others = pods.filter((other) => other !== pod && (farToo || isHere(other)));
  return Object.fromEntries(
    others.map((other) => {
      const byAgent = farToo ? ["agent"] : [];
      return [other, isHere(other) ? ["multicast", ...byAgent] : byAgent];
    }),
  );
}
