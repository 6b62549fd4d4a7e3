import type { NetworkInterfaceInfo } from "node:os";
import { describe, expect, onTestFinished, test } from "vitest";
import type {
  MulticastMemberComponents,
  NetworkInterfaces,
} from "../../../../sidecar/peers/multicast/index.ts";
import { silentLogger } from "../../../../runtime/index.ts";
import { eventually } from "../../../support/eventually.ts";
import {
  createMulticastRig,
  type MulticastRig,
  type MulticastRigOptions,
} from "./multicast-rig.ts";
import { reservePort } from "../../../support/ports.ts";

const lo: NetworkInterfaceInfo = {
  address: "127.0.0.1",
  netmask: "255.0.0.0",
  family: "IPv4",
  mac: "",
  internal: false,
  cidr: null,
};

/** A rig whose interfaces are what the test says. */
async function rigOn(
  interfaces: () => NetworkInterfaces,
  options: Partial<MulticastRigOptions> = {},
  components: Partial<MulticastMemberComponents> = {},
): Promise<MulticastRig> {
  const rig = createMulticastRig(
    { nodeId: "a", multicast: { port: await reservePort(), periodMs: 50 }, ...options },
    () => undefined,
    { interfaces, ...components },
  );
  onTestFinished(() => rig.stop());
  return rig;
}

const hosts = (rig: MulticastRig): string[] =>
  rig.neighbours().flatMap((neighbour) => neighbour.endpoints.map((e) => e.host));

describe("multicast discovery", () => {
  test("starts with a warning if there is no interface, and uses one that appears later", async () => {
    let interfaces: NetworkInterfaces = {};
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (_: object, text: string) => warnings.push(text) };
    const rig = await rigOn(() => interfaces, {}, { logger });
    await rig.start();
    expect(warnings).toHaveLength(1);
    interfaces = { net0: [lo] };
    await eventually(() => rig.member.paths().length === 1);
    await eventually(async () => (await rig.metric("spillway_multicast_paths")) === 1);
  });

  test("announces the addresses of its interfaces, and new ones at once", async () => {
    const multicast = { port: await reservePort(), periodMs: 50 };
    const second = { ...lo, address: "127.0.0.2" };
    let interfaces: NetworkInterfaces = { net0: [lo] };
    const a = await rigOn(() => interfaces, { nodeId: "a", multicast });
    const b = await rigOn(() => ({ net0: [lo] }), { nodeId: "b", multicast });
    await a.start();
    await b.start();
    await eventually(() => expect(hosts(b)).toEqual(["127.0.0.1"]));
    interfaces = { net0: [second] };
    await eventually(() => expect(hosts(b)).toEqual(["127.0.0.2"]));
  });

  test("announces the configured addresses instead, whatever the interfaces", async () => {
    const multicast = { port: await reservePort(), periodMs: 50 };
    const a = await rigOn(() => ({ net0: [lo] }), {
      nodeId: "a",
      multicast,
      advertiseAddresses: ["203.0.113.9"],
    });
    const b = await rigOn(() => ({ net0: [lo] }), { nodeId: "b", multicast });
    await a.start();
    await b.start();
    await eventually(() => expect(hosts(b)).toEqual(["203.0.113.9"]));
  });

  test("counts every failure of an interface, but logs it only once", async () => {
    const warnings: object[] = [];
    const logger = { ...silentLogger, warn: (fields: object) => warnings.push(fields) };
    const gone = { ...lo, address: "192.0.2.7" };
    const rig = await rigOn(() => ({ gone0: [gone], net0: [lo] }), {}, { logger });
    await rig.start();
    const series = 'spillway_multicast_errors_total{operation="join",code="ENODEV"}';
    await eventually(async () => (await rig.metric(series)) >= 3);
    expect(warnings.filter((w) => "operation" in w && w.operation === "join")).toHaveLength(1);
    expect(rig.member.paths()).toHaveLength(1);
  });

  test("warns once about a node with another cluster key", async () => {
    const warnings: object[] = [];
    const logger = { ...silentLogger, warn: (fields: object) => warnings.push(fields) };
    const multicast = { port: await reservePort(), periodMs: 50 };
    const one = () => ({ net0: [lo] });
    const a = await rigOn(one, { nodeId: "a", multicast }, { logger });
    const b = await rigOn(one, { nodeId: "b", multicast, clusterKey: new Uint8Array(32) });
    await a.start();
    await b.start();
    const series = 'spillway_multicast_announcements_refused_total{reason="BAD_MARK"}';
    await eventually(async () => (await a.metric(series)) >= 3);
    expect(warnings).toEqual([{ source: "multicast", reason: "BAD_MARK" }]);
  });

  test("can be stopped twice, and before it starts", async () => {
    const rig = await rigOn(() => ({ net0: [lo] }));
    await rig.stop();
    await rig.stop();
    expect(rig.member.paths()).toEqual([]);
  });

  test("refuses invalid settings when it is created", async () => {
    const made = rigOn(() => ({}), { multicast: { group: "10.0.0.1" } });
    await expect(made).rejects.toThrow("10.0.0.1");
  });
});
