/**
 * Which addresses count as one client. A host has one IPv4 address, but may use every IPv6 address
 * of a /64. In a cluster, a /64 has many pods with one address each. So addresses in the same /48
 * as `ownAddress` count one by one.
 * @param ownAddress of this end of the connection; empty: not known.
 */
export function networkOf(address: string, ownAddress = ""): string {
  // A listener for both versions shows 10.0.0.1 as ::ffff:10.0.0.1.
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
