/** The operator as its image starts it, with the token of a pod that exists in the API only. */
import { join } from "node:path";
import { request } from "undici";
import { eventually } from "../support/eventually.ts";
import { reservePort } from "../support/ports.ts";
import type { AuditEvent } from "./audit-log.ts";
import type { Cluster } from "./cluster.ts";
import { createServiceAccountFolder, operatorIdentity, operatorUser } from "./installed.ts";
import { ServerProcess } from "./server-process.ts";

/** Where the compiled operator is. */
const compiled = join(import.meta.dirname, "../../dist/operator/main.js");

/** Key of the pod's name among the facts of a token. */
const podNameKey = "authentication.kubernetes.io/pod-name";

/** One replica of the operator. */
export class OperatorProcess {
  /** Name of its pod. */
  readonly name: string;
  readonly process: ServerProcess;
  /** `HOST:PORT` of the control stream, as the Lease's holder identity has it. */
  readonly controlAddress: string;
  /** `HOST:PORT` of the webhook, if it has one. */
  readonly webhookAddress: string;
  readonly #cluster: Cluster;
  readonly #healthUrl: string;
  #restarts = 0;
  #supervised = false;

  constructor(options: {
    readonly name: string;
    readonly process: ServerProcess;
    readonly controlAddress: string;
    readonly webhookAddress: string;
    readonly cluster: Cluster;
    readonly healthUrl: string;
  }) {
    this.name = options.name;
    this.process = options.process;
    this.controlAddress = options.controlAddress;
    this.webhookAddress = options.webhookAddress;
    this.#cluster = options.cluster;
    this.#healthUrl = options.healthUrl;
  }

  /** How often `supervise` started it again. */
  get restarts(): number {
    return this.#restarts;
  }

  /** From here on it is started again whenever it ends, as a kubelet would. */
  supervise(): void {
    this.#supervised = true;
    const watch = async (): Promise<void> => {
      while (this.#supervised) {
        await this.process.ended;
        if (!this.#supervised) return;
        this.#restarts += 1;
        this.process.spawn();
      }
    };
    void watch();
  }

  /** Ends it in order, for good. */
  async stop(): Promise<string> {
    this.#supervised = false;
    return await this.process.stop(10_000);
  }

  /** Ends it without notice, for good. */
  async kill(): Promise<void> {
    this.#supervised = false;
    await this.process.kill();
  }

  /** Its requests in the audit log, by the pod that its token names. */
  requests(matches: (event: AuditEvent) => boolean = () => true): AuditEvent[] {
    return this.#cluster.audit.read(
      (event) =>
        event.user.username === operatorUser &&
        event.user.extra?.[podNameKey]?.[0] === this.name &&
        matches(event),
    );
  }

  /** Whether it is the one that the Lease names. */
  async leads(): Promise<boolean> {
    return (await holder(this.#cluster)) === this.controlAddress;
  }

  /** Whether its readiness probe succeeds. */
  async isReady(): Promise<boolean> {
    return await isReady(this.#healthUrl);
  }

  /** How often it has lost the Lease, by its metrics. */
  async leasesLost(): Promise<number> {
    return Number(/^spillway_operator_leases_lost_total (\d+)$/m.exec(await this.metrics())?.[1]);
  }

  /** Its metrics, as Prometheus would read them. */
  async metrics(): Promise<string> {
    const { body } = await request(`${this.#healthUrl}/metrics`);
    return await body.text();
  }
}

async function isReady(healthUrl: string): Promise<boolean> {
  const { statusCode, body } = await request(`${healthUrl}/readyz`, { headersTimeout: 2_000 });
  await body.dump();
  return statusCode === 200;
}

/** @returns the present holder of the operator's Lease; "" when there is none. */
export async function holder(cluster: Cluster): Promise<string> {
  const namespace = `/apis/coordination.k8s.io/v1/namespaces/${operatorIdentity.namespace}`;
  const lease = await cluster.admin.api.find(`${namespace}/leases/spillway-operator`);
  return String(lease?.["spec"]?.holderIdentity ?? "");
}

/** How a replica is started, besides what each is. */
export interface OperatorStart {
  /** Its main file. @default the compiled one */
  readonly program?: string;
  /** Further options. @default [] */
  readonly args?: readonly string[];
  /** Whether it serves the webhook, whose configuration must then exist. @default false */
  readonly hasWebhook?: boolean;
}

/**
 * Starts a replica in a cluster with an installation.
 * @param name of its pod; each replica has another one.
 */
export async function startOperator(
  cluster: Cluster,
  name: string,
  { program = compiled, args = [], hasWebhook = false }: OperatorStart = {},
): Promise<OperatorProcess> {
  const folder = await createServiceAccountFolder(cluster, name);
  const controlPort = await reservePort();
  const healthPort = await reservePort();
  const webhookPort = await reservePort();
  const healthUrl = `http://127.0.0.1:${healthPort}`;
  const server = new ServerProcess({
    name,
    program: process.execPath,
    args: [
      program,
      `--service-account-folder=${folder}`,
      `--control-port=${controlPort}`,
      `--health-port=${healthPort}`,
      hasWebhook ? `--webhook-port=${webhookPort}` : "--injection=none",
      ...args,
    ],
    logFile: join(cluster.folder, `${name}.log`),
    env: {
      POD_NAME: name,
      POD_NAMESPACE: operatorIdentity.namespace,
      POD_IP: "127.0.0.1",
      KUBERNETES_SERVICE_HOST: new URL(cluster.server).hostname,
      KUBERNETES_SERVICE_PORT: new URL(cluster.server).port,
    },
    isReady: () => isReady(healthUrl),
  });
  await server.start();
  return new OperatorProcess({
    name,
    process: server,
    controlAddress: `127.0.0.1:${controlPort}`,
    webhookAddress: `127.0.0.1:${webhookPort}`,
    cluster,
    healthUrl,
  });
}

/** For tests that must not cost the Lease. A busy API server can be silent for over 10 s. */
export const longLease = ["--lease-duration=90s", "--renew-deadline=60s"];

/** Waits until one of some replicas leads. @returns it. */
export async function leaderOf(operators: readonly OperatorProcess[]): Promise<OperatorProcess> {
  return await eventually(
    async () => {
      for (const it of operators) if (it.process.isRunning && (await it.leads())) return it;
      return undefined;
    },
    { intervalMs: 50, what: "a leader" },
  );
}
