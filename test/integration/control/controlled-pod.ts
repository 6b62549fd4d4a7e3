/** Runs a sidecar in this process, with the files of its pod. An operator configures it. */
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import {
  startFromOperator,
  type OperatorSourceOptions,
} from "../../../sidecar/process/operator-source.ts";
import type { Sidecar } from "../../../sidecar/process/sidecar.ts";
import { createLogger } from "../../../runtime/index.ts";
import type { FakeOperator, SidecarConfig } from "./fake-operator.ts";
import { echoDescriptorSet } from "../../support/node-cluster.ts";
import { type SocketResponse, type SocketCall, socketCall } from "../../support/socket-client.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { controlResource } from "../../unit/sidecar/control/control-resource.ts";

/** A pod. Its files outlive its sidecar. */
export class ControlledPod {
  readonly nodeId: string;
  readonly folder = temporaryFolder();
  /** The trust bundle from the time when the pod was created. */
  readonly #trustBundlePem: string;
  readonly #operator: { readonly address: string };
  #sidecar: Sidecar | undefined;

  constructor(nodeId: string, operator: Pick<FakeOperator, "address" | "trustBundlePem">) {
    this.nodeId = nodeId;
    this.#operator = operator;
    this.#trustBundlePem = operator.trustBundlePem;
    this.writeToken(1);
    onTestFinished(() => this.stop());
  }

  get sidecar(): Sidecar {
    if (this.#sidecar === undefined) throw new Error(`${this.nodeId} does not run`);
    return this.#sidecar;
  }

  get stateFolder(): string {
    return this.#file("state");
  }

  /** As the kubelet does: a new token in the same file. */
  writeToken(token: number | string): void {
    const text = typeof token === "string" ? token : `test/${this.nodeId}/${String(token)}`;
    writeFileSync(this.#file("token"), text);
  }

  /** Starts the sidecar; the rest of its start is `sidecar.ready()`. */
  async start(overrides: Partial<OperatorSourceOptions> = {}): Promise<Sidecar> {
    const free = { host: "127.0.0.1", port: 0 };
    this.#sidecar = await startFromOperator(
      {
        control: this.#operator.address,
        tokenFile: this.#file("token"),
        trustBundlePem: this.#trustBundlePem,
        stateFolder: this.stateFolder,
        podIps: ["127.0.0.1"],
        peerPort: 0,
        multicast: false,
        appSocket: this.#file("app.sock"),
        shmFolder: this.#file("memory"),
        admin: free,
        ops: free,
        readyFile: "",
        sidecarVersion: "test",
        failed: (error) => {
          throw error;
        },
        ...overrides,
      },
      createLogger({ level: process.env.SIDECAR_LOG === undefined ? "fatal" : "debug" }),
    );
    return this.#sidecar;
  }

  /** Ends the sidecar as SIGKILL would, as far as one process can: no drain. */
  async stop(): Promise<void> {
    const sidecar = this.#sidecar;
    this.#sidecar = undefined;
    await sidecar?.stop("the test ends it", { drain: false });
  }

  /** Calls the application's interface. */
  call(call: SocketCall): Promise<SocketResponse> {
    return socketCall(this.#file("app.sock"), call);
  }

  /** Adds a job to the demand `echo`. @returns its id. */
  async add(size: number): Promise<string> {
    const response = await this.call({
      method: "POST",
      path: "/v1/demands/echo/jobs",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ size }),
    });
    if (response.status >= 300) throw new Error(response.text);
    return (JSON.parse(response.text) as { id: string }).id;
  }

  /** Takes one job of the capability `echo` and completes it with its size doubled. */
  async work(): Promise<void> {
    const pulled = await this.call({
      method: "POST",
      path: "/v1/capabilities/echo/pull",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ max: 1, wait: "10s" }),
    });
    const { jobs } = JSON.parse(pulled.text) as {
      jobs: { lease: string; request: { size: number } }[];
    };
    const [job] = jobs;
    if (job === undefined) throw new Error(`nothing to pull: ${pulled.text}`);
    const done = await this.call({
      method: "POST",
      path: `/v1/leases/${job.lease}/complete`,
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ size: job.request.size * 2 }),
    });
    if (done.status >= 300) throw new Error(done.text);
  }

  /** Waits for the result of a job. */
  async result(id: string): Promise<unknown> {
    const response = await this.call({ path: `/v1/jobs/${id}?wait=10s` });
    return (JSON.parse(response.text) as { outcome?: { result?: unknown } }).outcome?.result;
  }

  #file(name: string): string {
    return join(this.folder, name);
  }
}

/** What makes a pod a producer, a worker or both of `echo`. */
export interface EchoRoles {
  readonly demand?: boolean;
  readonly capability?: boolean;
  /** Of the demand. @default 10 */
  readonly maxProviders?: number;
}

/** The configuration that the operator sends for the Demand and the Capability `echo`. */
export function echoConfig(roles: EchoRoles, generation = 1): SidecarConfig {
  const content = echoDescriptorSet();
  const hash = createHash("sha256").update(content).digest("hex");
  const { maxProviders = 10 } = roles;
  const echo = { name: "echo", generation, descriptorSet: hash };
  const demand = controlResource({ ...echo, uid: "demand-uid", spec: { maxProviders } });
  const capability = controlResource({ ...echo, uid: "capability-uid", kind: "Capability" });
  return {
    descriptorSets: [{ $typeName: "spillway.control.v1.DescriptorSet", hash, content }],
    resources: [
      ...(roles.demand === true ? [demand] : []),
      ...(roles.capability === true ? [capability] : []),
    ],
  };
}
