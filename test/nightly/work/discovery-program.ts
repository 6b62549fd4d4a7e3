/**
 * This program runs a discovery agent, or the discovery part of a sidecar. Its only argument is the
 * options as JSON. An agent prints a line when it listens. A sidecar prints a JSON line whenever
 * its neighbours or its multicast reachability change.
 */
import { networkInterfaces } from "node:os";
import {
  AgentConnection,
  agentMetrics,
  type AgentAddress,
  type AgentSecurity,
  AgentServer,
  agentServerMetrics,
} from "../../../sidecar/peers/agent/index.ts";
import {
  MulticastMeter,
  type NeighbourEffect,
  type NeighbourInput,
  NeighbourList,
} from "../../../sidecar/peers/discovery/index.ts";
import { MulticastGroupMember, multicastMetrics } from "../../../sidecar/peers/multicast/index.ts";
import { Announcements } from "../../../sidecar/peers/announcements.ts";
import { EnginePump } from "../../../runtime/engine/engine-pump.ts";
import {
  createMetrics,
  realClock,
  realRandom,
  realTimers,
  realWallClock,
  silentLogger,
} from "../../../runtime/index.ts";
import { announcementKey } from "../../../sidecar/peers/signed-announcement.ts";

/** What a program is started with. */
export type DiscoveryProgramOptions =
  | {
      readonly type: "agent";
      readonly address: AgentAddress;
      readonly security: AgentSecurity;
    }
  | {
      readonly type: "sidecar";
      readonly nodeId: string;
      /** The Kubernetes node of this sidecar. `kubeNodes` has those of the others. */
      readonly kubeNode: string;
      readonly kubeNodes: Readonly<Record<string, string>>;
      readonly agent: AgentAddress | undefined;
      readonly security: AgentSecurity;
      readonly address: string;
      readonly periodMs: number;
    };

/** What a sidecar knows. */
export interface DiscoveryLine {
  readonly type: "listening" | "known";
  /** Sources by node id. */
  readonly sources?: Readonly<Record<string, readonly string[]>>;
  readonly finding?: string;
  readonly heard?: number;
  readonly known?: number;
}

const real = {
  clock: realClock,
  timers: realTimers,
  wallClock: realWallClock,
  random: realRandom,
  logger: silentLogger,
};

function print(line: DiscoveryLine): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

async function runAgent({
  address,
  security,
}: Extract<DiscoveryProgramOptions, { type: "agent" }>): Promise<void> {
  const metrics = createMetrics();
  const member = new MulticastGroupMember(
    { loopback: false, group6: "" },
    { ...real, metrics: metrics.register(multicastMetrics) },
    { packet: (bytes) => server.receiveFromNetwork(bytes), pathsChanged: () => undefined },
  );
  const server = new AgentServer(security, {
    ...real,
    metrics: metrics.register(agentServerMetrics),
    multicast: (bytes) => void member.send(bytes),
  });
  await member.start();
  await server.listen(address);
  print({ type: "listening" });
}

async function runSidecar(
  options: Extract<DiscoveryProgramOptions, { type: "sidecar" }>,
): Promise<void> {
  const { nodeId, agent: agentAddress, security, address, periodMs } = options;
  const metrics = createMetrics();
  const list = new NeighbourList(nodeId);
  const pump = new EnginePump<NeighbourInput, NeighbourEffect>(list, {
    ...real,
    perform: () => undefined,
  });
  const announcements = new Announcements(
    {
      key: announcementKey(new Uint8Array(32).fill(7), "test", "test"),
      nodeId,
      incarnation: 1,
      peerPort: 7_000,
      fingerprint: new Uint8Array(32),
      advertiseAddresses: [address],
      periodMs,
    },
    {
      ...real,
      updateNeighbours: (input) => {
        pump.handle(input);
      },
    },
  );
  const member = new MulticastGroupMember(
    { periodMs, group6: "" },
    { ...real, metrics: metrics.register(multicastMetrics), interfaces: networkInterfaces },
    {
      packet: (bytes, from) => {
        announcements.receive("multicast", bytes, from);
      },
      pathsChanged: () => {
        announcements.announce();
      },
    },
  );
  announcements.add({
    source: "multicast",
    send: (packet) => member.send(packet),
    refused: () => undefined,
    stop: () => {
      member.stop();
    },
  });
  await member.start();
  if (agentAddress !== undefined)
    addAgent(announcements, { address: agentAddress, security }, metrics);
  announcements.start();
  watch(list, member, options);
}

function addAgent(
  announcements: Announcements,
  agent: { readonly address: AgentAddress; readonly security: AgentSecurity },
  metrics: ReturnType<typeof createMetrics>,
): void {
  const connection = new AgentConnection(
    agent,
    { ...real, metrics: metrics.register(agentMetrics) },
    {
      packet: (bytes) => {
        announcements.receive("agent", bytes, "");
      },
      up: () => {
        announcements.announce();
      },
    },
  );
  announcements.add({
    source: "agent",
    send: async (packet) => {
      connection.send(packet);
    },
    refused: () => undefined,
    stop: () => {
      connection.stop();
    },
  });
  connection.start();
}

function watch(
  list: NeighbourList,
  member: MulticastGroupMember,
  { kubeNode, kubeNodes, periodMs }: Extract<DiscoveryProgramOptions, { type: "sidecar" }>,
): void {
  const measure = new MulticastMeter(3 * periodMs);
  let last = "";
  const poll = (): void => {
    const neighbours = list.neighbours();
    const reach = measure.measure(
      {
        neighbours,
        ownKubeNode: kubeNode,
        kubeNodeOf: (of) => kubeNodes[of],
        hasInterface: member.paths().length > 0,
      },
      realClock.nowMs(),
    );
    const sources = Object.fromEntries(neighbours.map((it) => [it.nodeId, it.sources]));
    const line = { type: "known", sources, ...reach } as const;
    const text = JSON.stringify(line);
    if (text !== last) print(line);
    last = text;
    realTimers.after(20, poll);
  };
  poll();
}

if (process.argv[2] !== undefined) {
  const options = JSON.parse(process.argv[2]) as DiscoveryProgramOptions;
  await (options.type === "agent" ? runAgent(options) : runSidecar(options));
}
