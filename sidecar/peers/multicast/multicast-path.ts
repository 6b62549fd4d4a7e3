/** Chooses the interfaces for multicast, and the addresses that a node advertises. */
import type { NetworkInterfaceInfo } from "node:os";
import type { ResolvedMulticastSettings } from "./multicast-settings.ts";

/** The result of `os.networkInterfaces`: the interfaces that are up and have an address. */
export type NetworkInterfaces = Readonly<Record<string, NetworkInterfaceInfo[] | undefined>>;

/** One interface with one address family, on which packets are sent and the group is joined. */
export interface MulticastPath {
  readonly interfaceName: string;
  readonly family: 4 | 6;
  /** The source address of packets. An IPv6 link-local one includes its zone. */
  readonly localAddress: string;
  /** How Node identifies the interface: by an address for IPv4, and by its zone for IPv6. */
  readonly interfaceAddress: string;
}

/**
 * Chooses one path for each interface and each address family that has a group.
 * @returns the paths in the order of the interfaces. Empty if none is suitable.
 */
export function selectPaths(
  interfaces: NetworkInterfaces,
  settings: ResolvedMulticastSettings,
): MulticastPath[] {
  const paths: MulticastPath[] = [];
  for (const [name, infos = []] of Object.entries(interfaces)) {
    for (const { family } of settings.groups) {
      const info = infos
        .filter(
          (candidate) => familyOf(candidate) === family && isChosen(name, candidate, settings),
        )
        // IPv6 multicast of link-local scope is sent from the link-local address.
        .toSorted((a, b) => Number(isLinkLocal(b.address)) - Number(isLinkLocal(a.address)))
        .at(0);
      if (info !== undefined) paths.push(pathOf(name, info));
    }
  }
  return paths;
}

/**
 * The addresses of the chosen interfaces that other nodes can dial, IPv4 first. IPv6 link-local
 * ones are left out, because they are useless without the dialler's own zone.
 */
export function dialableAddresses(
  interfaces: NetworkInterfaces,
  settings: ResolvedMulticastSettings,
): string[] {
  return Object.entries(interfaces)
    .flatMap(([name, infos = []]) => infos.filter((info) => isChosen(name, info, settings)))
    .filter((info) => !isLinkLocal(info.address))
    .toSorted((a, b) => familyOf(a) - familyOf(b))
    .map((info) => info.address);
}

/** Identifies a path. A changed address makes it a different path. */
export function pathKey(path: MulticastPath): string {
  return `${path.interfaceName} ${path.family} ${path.localAddress}`;
}

function isChosen(
  name: string,
  info: NetworkInterfaceInfo,
  settings: ResolvedMulticastSettings,
): boolean {
  if (settings.interfaces.length > 0) {
    if (settings.interfaces.includes(info.address)) return true;
    // Loopback has no link-local IPv6 address and no route for ff02::, so its name means IPv4.
    return settings.interfaces.includes(name) && !(info.internal && familyOf(info) === 6);
  }
  return !info.internal && !settings.skipInterfaces.test(name);
}

function pathOf(interfaceName: string, info: NetworkInterfaceInfo): MulticastPath {
  if (familyOf(info) === 4) {
    const { address } = info;
    return { interfaceName, family: 4, localAddress: address, interfaceAddress: address };
  }
  return {
    interfaceName,
    family: 6,
    localAddress: isLinkLocal(info.address) ? `${info.address}%${interfaceName}` : info.address,
    interfaceAddress: `::%${interfaceName}`,
  };
}

function familyOf(info: NetworkInterfaceInfo): 4 | 6 {
  return info.family === "IPv4" ? 4 : 6;
}

function isLinkLocal(address: string): boolean {
  return /^fe[89ab]/i.test(address);
}
