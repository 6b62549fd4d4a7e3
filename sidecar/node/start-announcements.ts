/** Starts a node's announcements: by multicast, through the host's discovery agent, or both. */
import type { NodeConfig } from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import {
  AgentConnection,
  agentMetrics,
  type AgentAddress,
  type AgentSecurity,
} from "../peers/agent/index.ts";
import { MulticastGroupMember, multicastMetrics } from "../peers/multicast/index.ts";
import {
  type Health,
  type Logger,
  type Metrics,
  realClock,
  realRandom,
  realTimers,
  realWallClock,
  type RootLogger,
} from "../../runtime/index.ts";
import type { AnnouncementKey } from "../peers/signed-announcement.ts";
import { Announcements, type AnnouncementsComponents } from "../peers/announcements.ts";
import type { Node } from "../work/node.ts";
import { durationToMs } from "../../runtime/pure/duration-message.ts";
import { errorMessage } from "../../runtime/error-message.ts";

export interface AnnouncedNode {
  readonly node: Node;
  readonly incarnation: number;
  /** The port that the peer listener is bound to. */
  readonly sessionPort: number;
  /** SHA-256 of the leaf certificate, hex. */
  readonly fingerprint: string;
}

export interface AnnouncementsDependencies {
  readonly logger: RootLogger;
  readonly metrics: Metrics;
  readonly health: Health;
  readonly key: AnnouncementKey;
  readonly onNamesake?: AnnouncementsComponents["onNamesake"];
  /** The host's discovery agent, if there is one. */
  readonly agent: { readonly address: AgentAddress; readonly security: AgentSecurity } | undefined;
}

export interface StartedAnnouncements {
  readonly announcements: Announcements;
  /** The multicast group membership, or undefined if multicast is not configured. */
  readonly member: MulticastGroupMember | undefined;
  /** One sentence that says why multicast failed to start, if it did. */
  readonly multicastOff: string | undefined;
  /** The connection to the discovery agent, if there is one. */
  readonly agent: AgentConnection | undefined;
}

/** A multicast group member that has not been started yet. */
interface MulticastSource {
  readonly member: MulticastGroupMember;
  readonly logger: Logger;
}

const defaultPeriodMs = 5_000;

/**
 * Starts the configured announcements. If the multicast group cannot be joined, the node reports
 * that in its health and continues with its other sources of peers.
 * @throws {MulticastError} if a setting is out of range.
 */
export async function startAnnouncements(
  config: NodeConfig,
  announced: AnnouncedNode,
  dependencies: AnnouncementsDependencies,
): Promise<StartedAnnouncements> {
  const announcements = createAnnouncements(config, announced, dependencies);
  const source = createMulticastSource(config, announcements, dependencies);
  const multicastOff = await join(source, announcements, dependencies.health);
  const agent = dependencies.agent && connectAgent(dependencies.agent, announcements, dependencies);
  announcements.start();
  return { announcements, member: source?.member, multicastOff, agent };
}

function createAnnouncements(
  config: NodeConfig,
  { node, incarnation, sessionPort: peerPort, fingerprint }: AnnouncedNode,
  dependencies: AnnouncementsDependencies,
): Announcements {
  return new Announcements(
    {
      key: dependencies.key,
      nodeId: config.nodeId,
      incarnation,
      peerPort,
      fingerprint: Buffer.from(fingerprint, "hex"),
      advertiseAddresses: config.discovery?.advertiseAddresses ?? [],
      periodMs: durationToMs(config.discovery?.multicast?.period) ?? defaultPeriodMs,
    },
    {
      clock: realClock,
      wallClock: realWallClock,
      timers: realTimers,
      random: realRandom,
      logger: dependencies.logger.forComponent("sidecar:announcements"),
      onNamesake: dependencies.onNamesake,
      updateNeighbours: (input) => {
        node.notify(input);
      },
    },
  );
}

function createMulticastSource(
  { discovery }: NodeConfig,
  announcements: Announcements,
  dependencies: AnnouncementsDependencies,
): MulticastSource | undefined {
  const settings = discovery?.multicast;
  if (settings === undefined) return undefined;
  const logger = dependencies.logger.forComponent("sidecar:multicast");
  const metrics = dependencies.metrics.register(multicastMetrics);
  const periodMs = durationToMs(settings.period);
  const member = new MulticastGroupMember(
    {
      ...(settings.group === "" ? {} : { group: settings.group }),
      ...(settings.port === 0 ? {} : { port: settings.port }),
      periodMs,
      interfaces: settings.interfaces,
      skipInterfaces: settings.skipInterfaces,
    },
    { clock: realClock, timers: realTimers, logger, metrics },
    {
      packet: (bytes, fromAddress) => {
        announcements.receive("multicast", bytes, fromAddress);
      },
      pathsChanged: (addresses) => {
        announcements.announceFrom(addresses);
      },
    },
  );
  announcements.add({
    source: "multicast",
    send: (packet) => member.send(packet),
    refused: (reason) => {
      metrics.announcementsRefused.inc({ reason });
    },
    stop: () => {
      member.stop();
    },
  });
  return { member, logger };
}

/** @returns why multicast failed to start, or undefined if it runs or is not configured. */
async function join(
  source: MulticastSource | undefined,
  announcements: Announcements,
  health: Health,
): Promise<string | undefined> {
  try {
    await source?.member.start();
    return undefined;
  } catch (error) {
    const reason = errorMessage(error);
    const off = `multicast discovery is off: ${reason}`;
    health.set("multicast", off);
    source?.logger.error({ err: error }, "multicast is off");
    announcements.remove("multicast");
    return off;
  }
}

function connectAgent(
  agent: NonNullable<AnnouncementsDependencies["agent"]>,
  announcements: Announcements,
  dependencies: AnnouncementsDependencies,
): AgentConnection {
  const metrics = dependencies.metrics.register(agentMetrics);
  const connection = new AgentConnection(
    agent,
    {
      clock: realClock,
      timers: realTimers,
      random: realRandom,
      logger: dependencies.logger.forComponent("sidecar:agent"),
      metrics,
    },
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
    send: (packet) => {
      connection.send(packet);
      return Promise.resolve();
    },
    refused: (reason) => {
      metrics.announcementsRefused.inc({ reason });
    },
    stop: () => {
      connection.stop();
    },
  });
  connection.start();
  return connection;
}
