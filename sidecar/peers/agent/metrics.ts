import { declareMetrics } from "../../../runtime/index.ts";

/** The metrics of a sidecar's connection to its discovery agent. */
export const agentMetrics = declareMetrics("sidecar/peers/agent", {
  connected: {
    kind: "gauge",
    name: "spillway_agent_connected",
    help: "1 while this sidecar is connected to the discovery agent of its node, else 0.",
    labels: [],
  },
  connections: {
    kind: "counter",
    name: "spillway_agent_connections_total",
    help: "Attempts to connect to the discovery agent, by result.",
    labels: ["result"],
  },
  packetsSent: {
    kind: "counter",
    name: "spillway_agent_packets_sent_total",
    help: "Announcements that were sent to the discovery agent.",
    labels: [],
  },
  packetsReceived: {
    kind: "counter",
    name: "spillway_agent_packets_received_total",
    help: "Announcements that came from the discovery agent.",
    labels: [],
  },
  announcementsRefused: {
    kind: "counter",
    name: "spillway_agent_announcements_refused_total",
    help: "Announcements from the discovery agent that were refused, by reason.",
    labels: ["reason"],
  },
});

/** The metrics of the discovery agent. */
export const agentServerMetrics = declareMetrics("sidecar/peers/agent", {
  sidecars: {
    kind: "gauge",
    name: "spillway_agent_server_sidecars",
    help: "Sidecars that are connected to this discovery agent.",
    labels: [],
  },
  refused: {
    kind: "counter",
    name: "spillway_agent_server_refused_total",
    help: "Connections that were refused before the sidecar had proved its identity, by reason.",
    labels: ["reason"],
  },
  cut: {
    kind: "counter",
    name: "spillway_agent_server_cut_total",
    help: "Sidecars that were disconnected, by reason.",
    labels: ["reason"],
  },
  packets: {
    kind: "counter",
    name: "spillway_agent_server_packets_total",
    help: "Packets that were received, by source: a sidecar or the network.",
    labels: ["from"],
  },
  dropped: {
    kind: "counter",
    name: "spillway_agent_server_dropped_total",
    help: "Packets that were dropped because too many came, by source.",
    labels: ["from"],
  },
});
