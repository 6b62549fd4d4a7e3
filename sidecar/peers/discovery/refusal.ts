/** Why an announcement was refused, in the order of the checks. */
export const announcementRefusals = [
  /** The packet is too long. */
  "OVERSIZE",
  /** The packet is not a valid announcement. */
  "MALFORMED",
  /** This version does not know the format of the packet. */
  "UNKNOWN_VERSION",
  /** The packet comes from another cluster. */
  "OTHER_CLUSTER",
  /** The packet comes from another namespace of this cluster. */
  "OTHER_NAMESPACE",
  /** The packet was not signed with the key of this cluster and namespace. */
  "BAD_MARK",
  /** The packet has this node's own id: from an earlier start, or another node uses the id. */
  "OWN_NODE_ID",
  /** The node has restarted since. */
  "OLD_INCARNATION",
  /** The clock of the sender differs too much from this one. */
  "TIME_WINDOW",
  /** There are too many senders. */
  "TOO_MANY_NODES",
  /** The same packet arrived before, for example over another network interface. */
  "DUPLICATE",
  /** The packet is too old: it was sent again, or is very late. */
  "REPLAYED",
] as const;

/** Also the value of the `reason` label in metrics. */
export type AnnouncementRefusal = (typeof announcementRefusals)[number];
