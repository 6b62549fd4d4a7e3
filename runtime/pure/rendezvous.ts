/**
 * Ranks nodes for a name, so that different names prefer different nodes.
 *
 * Source: D. Thaler, C. Ravishankar, "Using Name-Based Mappings to Increase Hit Rates", 1998.
 */

/** FNV-1a with the finalizer of MurmurHash3, because names often differ only in the last digit. */
export function rendezvousRank(nodeId: string, name: string): number {
  const text = `${nodeId}/${name}`;
  let mixed = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) {
    mixed = Math.imul(mixed ^ text.charCodeAt(at), 0x01000193);
  }
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
