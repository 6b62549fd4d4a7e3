import type { NetworkInterfaceInfo } from "node:os";
import { describe, expect, test } from "vitest";
import {
  dialableAddresses,
  selectPaths,
} from "../../../../../sidecar/peers/multicast/multicast-path.ts";
import {
  type MulticastSettings,
  resolveMulticastSettings,
} from "../../../../../sidecar/peers/multicast/multicast-settings.ts";

function info(address: string, internal = false): NetworkInterfaceInfo {
  const common = { address, netmask: "", mac: "", internal, cidr: null };
  return address.includes(":")
    ? { ...common, family: "IPv6", scopeid: 2 }
    : { ...common, family: "IPv4" };
}

const machine = {
  lo: [info("127.0.0.1", true), info("::1", true)],
  eth0: [info("10.0.0.5"), info("10.0.0.6"), info("2001:db8::5"), info("fe80::5")],
  eth1: [info("192.168.1.5")],
  docker0: [info("172.17.0.1")],
};

const paths = (settings: MulticastSettings): string[] =>
  selectPaths(machine, resolveMulticastSettings(settings)).map(
    (path) => `${path.interfaceName} ${path.localAddress} ${path.interfaceAddress}`,
  );
const addresses = (settings: MulticastSettings): string[] =>
  dialableAddresses(machine, resolveMulticastSettings(settings));

describe("selectPaths", () => {
  test("selects one path per interface and family, except loopback and container interfaces", () => {
    expect(paths({})).toEqual([
      "eth0 10.0.0.5 10.0.0.5",
      "eth0 fe80::5%eth0 ::%eth0",
      "eth1 192.168.1.5 192.168.1.5",
    ]);
  });

  test("selects only IPv6 paths for an IPv6 group", () => {
    expect(paths({ group: "ff02::1" })).toEqual(["eth0 fe80::5%eth0 ::%eth0"]);
  });

  test("selects only the configured interfaces, by name or by address", () => {
    expect(paths({ interfaces: ["eth1"] })).toEqual(["eth1 192.168.1.5 192.168.1.5"]);
    expect(paths({ interfaces: ["10.0.0.6"] })).toEqual(["eth0 10.0.0.6 10.0.0.6"]);
  });

  test("selects loopback if it is configured by name or by address", () => {
    expect(paths({ interfaces: ["127.0.0.1"] })).toEqual(["lo 127.0.0.1 127.0.0.1"]);
    expect(paths({ interfaces: ["lo"] })).toEqual(["lo 127.0.0.1 127.0.0.1"]);
  });

  test("selects a normally skipped interface if it is configured", () => {
    expect(paths({ interfaces: ["docker0"] })).toEqual(["docker0 172.17.0.1 172.17.0.1"]);
  });

  test("selects nothing if the configured interface does not exist", () => {
    expect(paths({ interfaces: ["eth9"] })).toEqual([]);
  });
});

describe("dialableAddresses", () => {
  test("returns the selected interfaces' addresses, IPv4 first, without link-local ones", () => {
    expect(addresses({})).toEqual(["10.0.0.5", "10.0.0.6", "192.168.1.5", "2001:db8::5"]);
  });

  test("returns 127.0.0.1 if that is the configured interface", () => {
    expect(addresses({ interfaces: ["127.0.0.1"] })).toEqual(["127.0.0.1"]);
  });
});
