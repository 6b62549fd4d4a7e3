/**
 * The key under which addresses count as one client. A host has one IPv4 address, but may use every
 * IPv6 address of a /64. Inside a cluster, however, a /64 has many pods with one address each. So
 * addresses in the same /48 as `ownAddress` count individually.
 * @param ownAddress the local address of the connection, or empty if unknown.
 */
export function networkOf(address: string, ownAddress = ""): string {
  // A dual-stack listener reports 10.0.0.1 as ::ffff:10.0.0.1.
  const unmapped = address.replace(/^::ffff:/, "");
  if (!unmapped.includes(":")) return unmapped;
  const isNear = ownAddress.includes(":") && prefixOf(address, 48) === prefixOf(ownAddress, 48);
  return isNear ? address : prefixOf(address, 64);
}

function prefixOf(address: string, bits: number): string {
  const [groups = [], last = []] = address.split("::").map((it) => it.split(":").filter(Boolean));
  while (groups.length + last.length < 8) groups.push("0");
  return [...groups, ...last].slice(0, bits / 16).join(":");
}
