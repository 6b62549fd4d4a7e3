/** Runs a discovery agent's server and sidecar connections to it in this process, over loopback. */
import { connect, type ConnectionOptions, type TLSSocket } from "node:tls";
import { create } from "@bufbuild/protobuf";
import { onTestFinished } from "vitest";
import {
  AgentConnection,
  agentMetrics,
  type AgentSecurity,
  AgentServer,
  agentServerMetrics,
} from "../../../../../sidecar/peers/agent/index.ts";
import { AnnouncementSchema } from "../../../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import {
  createMetrics,
  type Metrics,
  realClock,
  realRandom,
  realTimers,
  silentLogger,
} from "../../../../../runtime/index.ts";
import {
  announcementKey,
  verifyAnnouncement,
  signAnnouncement,
} from "../../../../../sidecar/peers/signed-announcement.ts";
import { createTestCluster, type TestCluster } from "../../../../support/certificates.ts";
import { eventually } from "../../../../support/eventually.ts";
import { reservePort } from "../../../../support/ports.ts";

const sidecarsSeries = "spillway_agent_server_sidecars";

/** What a rig is made with. */
export interface AgentRigOptions {
  /** Roles of the agent's certificate. @default those of an agent */
  readonly roles?: readonly string[];
}

/** A sidecar's connection, with the packets that it has received. */
export interface RigSidecar {
  readonly connection: AgentConnection;
  /** The packets from the agent, as strings. An announcement is recorded as its node id. */
  readonly packets: string[];
  /** How many times it has connected. */
  readonly connectCount: number;
  readonly metrics: Metrics;
}

/** Value of a series in the Prometheus text, 0 when it is not there. */
export async function seriesOf(metrics: Metrics, series: string): Promise<number> {
  const line = (await metrics.expose()).split("\n").find((it) => it.startsWith(`${series} `));
  return Number(line?.slice(series.length) ?? 0);
}

function keyOf(namespace: string) {
  return announcementKey(new Uint8Array(32), "test", namespace);
}

/** An agent. */
export class AgentRig {
  readonly cluster: TestCluster;
  metrics = createMetrics();
  /** Packets that went out by multicast, as text. */
  readonly multicast: string[] = [];
  #server: AgentServer | undefined;
  port = 0;

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  static async start(options: AgentRigOptions = {}): Promise<AgentRig> {
    const rig = new AgentRig(await createTestCluster());
    await rig.open(options);
    onTestFinished(() => rig.close());
    return rig;
  }

  get server(): AgentServer {
    if (this.#server === undefined) throw new Error("the agent is closed");
    return this.#server;
  }

  /** Starts listening. After a restart it uses the same port as before. */
  async open({ roles = ["discovery-agent"] }: AgentRigOptions = {}) {
    if (this.port === 0) this.port = await reservePort();
    else this.metrics = createMetrics();
    this.#server = new AgentServer(await this.security("agent", { roles }), {
      clock: realClock,
      timers: realTimers,
      logger: silentLogger,
      metrics: this.metrics.register(agentServerMetrics),
      multicast: (bytes) => void this.multicast.push(Buffer.from(bytes).toString()),
    });
    await this.#server.listen({ host: "127.0.0.1", port: this.port });
  }

  async close(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    await server?.close();
  }

  /** Simulates an announcement of this node that arrives from the network. */
  receiveAnnouncement(
    nodeId: string,
    { namespace = "test", clusterId = this.cluster.clusterId } = {},
  ): void {
    const announcement = create(AnnouncementSchema, { clusterId, namespace, nodeId });
    this.server.receiveFromNetwork(signAnnouncement(announcement, keyOf(namespace)));
  }

  /** Returns the certificate, the key and the CA of a node. */
  async security(
    nodeId: string,
    { namespace = "test", roles = [] as readonly string[], cluster = this.cluster } = {},
  ): Promise<AgentSecurity> {
    const leaf = await cluster.leaf(nodeId, { namespace }, roles);
    return {
      clusterId: cluster.clusterId,
      secureContext: {
        ca: [cluster.ca.certificatePem],
        cert: leaf.certificatePem,
        key: leaf.privateKeyPem,
      },
    };
  }

  /** A sidecar that connects. */
  async sidecar(nodeId: string, namespace = "test"): Promise<RigSidecar> {
    return this.sidecarWith(await this.security(nodeId, { namespace }));
  }

  /** A sidecar that connects with these credentials. */
  sidecarWith(security: AgentSecurity): RigSidecar {
    const packets: string[] = [];
    const metrics = createMetrics();
    let connectCount = 0;
    const connection = new AgentConnection(
      { address: { host: "127.0.0.1", port: this.port }, security },
      {
        clock: realClock,
        timers: realTimers,
        random: realRandom,
        logger: silentLogger,
        metrics: metrics.register(agentMetrics),
      },
      {
        packet: (bytes) => {
          const opened = verifyAnnouncement(bytes, keyOf("test"));
          packets.push(opened.ok ? opened.announcement.nodeId : Buffer.from(bytes).toString());
        },
        up: () => {
          connectCount += 1;
        },
      },
    );
    connection.start();
    onTestFinished(() => {
      connection.stop();
    });
    return {
      connection,
      packets,
      metrics,
      get connectCount() {
        return connectCount;
      },
    };
  }

  /** Opens a TLS socket without the sidecar's protocol, so that a test can send any bytes. */
  async rawSocket(options: ConnectionOptions): Promise<TLSSocket> {
    const socket = connect({
      host: "127.0.0.1",
      port: this.port,
      rejectUnauthorized: false,
      ...options,
    });
    socket.on("error", () => undefined);
    onTestFinished(() => void socket.destroy());
    return socket;
  }

  /**
   * Waits until the agent has `count` sidecars. It finishes each handshake later than the sidecar.
   */
  async waitForSidecars(count: number): Promise<void> {
    await eventually(async () => (await this.series(sidecarsSeries)) === count);
  }

  /** Value of a series of the agent. */
  series(series: string): Promise<number> {
    return seriesOf(this.metrics, series);
  }
}
