import { describe, expect, it } from "vitest";
import { injectedPod, listAt } from "../../../../operator/injection/index.ts";
import { readArguments } from "../../../../sidecar/process/arguments.ts";
import { injectionSettings, plainPod } from "../../operator/injection/injection-settings.ts";

const control = [
  ["--control", "op.spillway-system.svc:17079"],
  ["--token-file", "/token"],
  ["--trust-bundle-pem", "PEM"],
  ["--state-folder", "/state"],
  ["--pod-ip", "10.0.0.5"],
].flat();

function without(name: string): string[] {
  const at = control.indexOf(name);
  return control.toSpliced(at, 2);
}

describe("the arguments of the sidecar", () => {
  it("include all that injection gives it", () => {
    const labels = { "spillway.dev/inject": "true" };
    const annotations = { "spillway.dev/http-port": "8080", "spillway.dev/postgres-secret": "db" };
    const settings = { ...injectionSettings, multicast: "false", discoveryAgentPort: "17081" };
    const pod = injectedPod(plainPod({}, { labels, annotations }), settings);
    const [sidecar] = listAt(pod, ["spec", "initContainers"]);
    const args = listAt(sidecar, ["args"]).map((it) =>
      (it as string).replace(/\$\(\w+\)/, "10.0.0.5"),
    );
    expect(readArguments(args)).toMatchObject({ source: "control", options: { multicast: false } });
  });

  it("select a configuration file", () => {
    expect(readArguments(["--config", "node.yaml"])).toEqual({
      source: "file",
      configFile: "node.yaml",
      logLevel: "info",
      parentPipe: undefined,
    });
  });

  it("select an operator, with defaults for the ports and the socket", () => {
    const read = readArguments(control);
    expect(read).toMatchObject({
      source: "control",
      options: {
        control: "op.spillway-system.svc:17079",
        tokenFile: "/token",
        trustBundlePem: "PEM",
        stateFolder: "/state",
        podIps: ["10.0.0.5"],
        peerPort: 17_077,
        admin: { host: "10.0.0.5", port: 17_078 },
        ops: { host: "127.0.0.1", port: 17_080 },
        appSocket: "/run/spillway/app.sock",
        multicast: true,
      },
    });
  });

  it("enable the application's port and shared memory only on request", () => {
    const read = readArguments([...control, "--http-port=8079", "--shm-folder=/dev/shm/spillway"]);
    const appPort = { host: "127.0.0.1", port: 8079, tokenFile: "/run/spillway/token" };
    expect(read).toMatchObject({ options: { appPort, shmFolder: "/dev/shm/spillway" } });
    expect(readArguments(control)).not.toHaveProperty("options.appPort");
    expect(() => readArguments([...control, "--http-port=x"])).toThrow(
      "--http-port must be 0 to 65535; it is x",
    );
  });

  it.each([
    ["192.168.1.2:17081", "192.168.1.2"],
    ["fd00::5:17081", "fd00::5"],
    ["[fd00::5]:17081", "fd00::5"],
  ])("set the address of the host's discovery agent: %s", (text, host) => {
    const read = readArguments([...control, `--discovery-agent=${text}`]);
    expect(read).toMatchObject({ options: { discoveryAgent: { host, port: 17_081 } } });
    expect(readArguments(control)).not.toHaveProperty("options.discoveryAgent");
  });

  it("accept both addresses of a dual-stack pod", () => {
    const read = readArguments([...without("--pod-ip"), "--pod-ip", "10.0.0.5,fd00::5"]);
    expect(read).toMatchObject({ options: { podIps: ["10.0.0.5", "fd00::5"] } });
  });

  it.each([
    ["neither way", [], /either --config FILE or --control/],
    ["both ways", [...control, "--config", "f"], /either --config FILE or --control/],
    ["no token file", without("--token-file"), /--token-file is needed/],
    ["no trust bundle", without("--trust-bundle-pem"), /--trust-bundle-pem is needed/],
    ["no state folder", without("--state-folder"), /--state-folder is needed/],
    ["no pod IP", without("--pod-ip"), /--pod-ip is needed/],
    ["a pod IP that is a name", [...without("--pod-ip"), "--pod-ip", "web-0"], /IP addresses/],
    ["an operator without a port", [...without("--control"), "--control", "op"], /HOST:PORT/],
    ["an operator with a URL", [...without("--control"), "--control", "https://op:1"], /HOST:PORT/],
    [
      "an agent without a port",
      [...control, "--discovery-agent=node"],
      /--discovery-agent must be HOST/,
    ],
    ["a port too great", [...control, "--peer-port", "70000"], /0 to 65535/],
    ["an invalid port", [...control, "--ops-port", "x"], /0 to 65535/],
    ["an unknown level", ["--config", "f", "--log-level", "loud"], /--log-level must be one of/],
    ["an invalid pipe", ["--config", "f", "--parent-pipe", "x"], /descriptor/],
    ["an unknown option", ["--config", "f", "--colour"], /colour/],
  ])("are refused with %s", (_what, args, message) => {
    expect(() => readArguments(args)).toThrow(message);
  });
});
