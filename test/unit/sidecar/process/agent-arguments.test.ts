import { describe, expect, it } from "vitest";
import { readAgentArguments } from "../../../../sidecar/process/agent-arguments.ts";

const needed = [
  "--control=spillway-control.spillway-system.svc:17079",
  "--token-file=/token",
  "--trust-bundle-pem=PEM",
  "--state-folder=/state",
  "--host-ip=192.168.1.2",
];

const without = (name: string): string[] => needed.filter((it) => !it.startsWith(`--${name}=`));

describe("the arguments of the discovery agent", () => {
  it("set the operator's address, the files and the host IP", () => {
    expect(readAgentArguments(needed)).toMatchObject({
      control: "spillway-control.spillway-system.svc:17079",
      tokenFile: "/token",
      trustBundlePem: "PEM",
      stateFolder: "/state",
      hostIp: "192.168.1.2",
    });
  });

  it("set the multicast group and interfaces", () => {
    const told = ["--group=239.1.2.3", "--group-port=7000", "--interfaces=eth0,eth1"];
    const { multicast } = readAgentArguments([...needed, ...told, "--skip-interfaces=^wl"]);
    expect(multicast).toEqual({
      group: "239.1.2.3",
      port: 7_000,
      interfaces: ["eth0", "eth1"],
      skipInterfaces: "^wl",
    });
  });

  it.each([
    ["no operator", without("control"), /--control is needed/],
    ["no token file", without("token-file"), /--token-file is needed/],
    ["no trust bundle", without("trust-bundle-pem"), /--trust-bundle-pem is needed/],
    ["no state folder", without("state-folder"), /--state-folder is needed/],
    ["no host IP", without("host-ip"), /--host-ip is needed/],
    ["a host IP that is a name", [...without("host-ip"), "--host-ip=node-1"], /it is node-1/],
    ["an operator without a port", [...without("control"), "--control=op"], /HOST:PORT/],
    ["a port too great", [...needed, "--port=70000"], /--port must be 0 to 65535/],
    ["an invalid admin port", [...needed, "--admin-port=x"], /--admin-port must be/],
    ["an unknown level", [...needed, "--log-level=loud"], /--log-level must be one of/],
    ["an unknown option", [...needed, "--colour"], /colour/],
  ])("are refused with %s", (_, args, message) => {
    expect(() => readAgentArguments(args)).toThrow(message);
  });
});
