import { declareMetrics } from "../../../runtime/index.ts";

/** The metrics of multicast discovery. */
export const multicastMetrics = declareMetrics("sidecar/peers/multicast", {
  packetsSent: {
    kind: "counter",
    name: "spillway_multicast_packets_sent_total",
    help: "Announcements that were sent. Each counts once for each network interface and IP version.",
    labels: [],
  },
  packetsReceived: {
    kind: "counter",
    name: "spillway_multicast_packets_received_total",
    help: "Packets that were received. The sidecar's own ones count too.",
    labels: [],
  },
  announcementsRefused: {
    kind: "counter",
    name: "spillway_multicast_announcements_refused_total",
    help: "Received packets that were refused, by reason. errors.md lists the reasons.",
    labels: ["reason"],
  },
  errors: {
    kind: "counter",
    name: "spillway_multicast_errors_total",
    help: "Errors when sending, joining the group or opening the port, by the system's error code.",
    labels: ["operation", "code"],
  },
  paths: {
    kind: "gauge",
    name: "spillway_multicast_paths",
    help: "Network interfaces and IP versions on which announcements are sent.",
    labels: [],
  },
});
