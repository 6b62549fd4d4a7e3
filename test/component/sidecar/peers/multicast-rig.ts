/** Nodes that only discover each other by multicast. They open no peer connections. */
import {
  type Neighbour,
  type NeighbourEffect,
  type NeighbourInput,
  NeighbourList,
} from "../../../../sidecar/peers/discovery/index.ts";
import {
  MulticastGroupMember,
  type MulticastMemberComponents,
  multicastMetrics,
  type MulticastSettings,
} from "../../../../sidecar/peers/multicast/index.ts";
import {
  Announcements,
  type AnnouncementsOptions,
} from "../../../../sidecar/peers/announcements.ts";
import { EnginePump } from "../../../../runtime/engine/engine-pump.ts";
import {
  createMetrics,
  realClock,
  realRandom,
  realTimers,
  realWallClock,
  silentLogger,
} from "../../../../runtime/index.ts";
import { announcementKey } from "../../../../sidecar/peers/signed-announcement.ts";

/** What a test varies. */
export interface MulticastRigOptions extends Partial<Omit<AnnouncementsOptions, "key">> {
  readonly nodeId: string;
  readonly multicast?: MulticastSettings;
  readonly clusterId?: string;
  readonly namespace?: string;
  readonly clusterKey?: Uint8Array;
}

/** One node. */
export interface MulticastRig {
  readonly announcements: Announcements;
  readonly member: MulticastGroupMember;
  readonly neighbours: () => readonly Neighbour[];
  /** Starts; resolves when the group is joined. */
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Value of a series of the Prometheus text, 0 when it is not there. */
  metric(series: string): Promise<number>;
}

/** Creates a node without starting it. @param onEffect is called when its neighbours change. */
export function createMulticastRig(
  { multicast = {}, ...options }: MulticastRigOptions,
  onEffect: (effect: NeighbourEffect) => void = () => undefined,
  components: Partial<MulticastMemberComponents> = {},
): MulticastRig {
  const { clusterId = "c", namespace = "ns", clusterKey = new Uint8Array(32).fill(7) } = options;
  const metrics = createMetrics();
  const real = { clock: realClock, timers: realTimers, logger: silentLogger };
  const list = new NeighbourList(options.nodeId);
  const pump = new EnginePump<NeighbourInput, NeighbourEffect>(list, {
    ...real,
    perform: onEffect,
  });
  const announcements = new Announcements(
    {
      incarnation: 1,
      peerPort: 7000,
      fingerprint: new Uint8Array(32),
      advertiseAddresses: [],
      periodMs: multicast.periodMs ?? 5_000,
      ...options,
      key: announcementKey(clusterKey, clusterId, namespace),
    },
    {
      ...real,
      ...components,
      wallClock: realWallClock,
      random: realRandom,
      updateNeighbours: (input) => {
        pump.handle(input);
      },
    },
  );
  const handles = metrics.register(multicastMetrics);
  const member = new MulticastGroupMember(
    multicast,
    { ...real, metrics: handles, ...components },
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
      handles.announcementsRefused.inc({ reason });
    },
    stop: () => {
      member.stop();
    },
  });
  return {
    announcements,
    member,
    neighbours: () => list.neighbours(),
    start: async () => {
      await member.start();
      announcements.start();
    },
    stop: async () => {
      await announcements.stop();
      pump.close();
    },
    metric: async (series) => {
      const line = (await metrics.expose()).split("\n").find((l) => l.startsWith(`${series} `));
      return Number(line?.slice(series.length) ?? 0);
    },
  };
}
