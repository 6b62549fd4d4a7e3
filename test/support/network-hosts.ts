/** Hosts that are network namespaces. Their traffic cannot leave this machine. */
import { execFileSync } from "node:child_process";
import { onTestFinished } from "vitest";

const ip = (command: string): void => void execFileSync("ip", command.split(" "));
let hostCount = 0;

/** Hosts on one bridge, at the addresses 1, 2 and so on of a subnet. */
export function makeHosts(length: number, subnet = "10.78.0"): string[] {
  const [bridge = "", ...hosts] = Array.from({ length: length + 1 }, () => {
    const name = `sw-host-${process.pid}-${(hostCount += 1)}`;
    ip(`netns add ${name}`);
    onTestFinished(() => ip(`netns delete ${name}`));
    return name;
  });
  ip(`-n ${bridge} link add hub up type bridge mcast_snooping 0`);
  for (const [index, host] of hosts.entries()) {
    ip(`link add net0 netns ${host} type veth peer name port${index} netns ${bridge}`);
    ip(`-n ${bridge} link set port${index} master hub up`);
    ip(`-n ${host} address add ${subnet}.${index + 1}/24 dev net0`);
    for (const link of ["net0", "lo"]) ip(`-n ${host} link set ${link} up`);
  }
  return hosts;
}
