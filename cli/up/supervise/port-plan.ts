/** Assigns ports to replicas before anything is started. */
import { closeSync } from "node:fs";
import { createServer } from "node:net";
import { holdPort } from "../../../runtime/loopback-sockets.ts";
import { defaultSqsPort } from "../../../runtime/pure/contract-names.ts";
import type { LocatedApp } from "../load/apps-file.ts";
import type { LoadedFolder } from "../load/load-folder.ts";
import { redisTiersOf } from "../load/redis-tiers.ts";
import { usesSqs } from "../load/sqs-queues.ts";
import { LocalError } from "../local-error.ts";
import { fieldProblem } from "../load/located-document.ts";

/** Whether a port is free both on loopback and on the wildcard address. */
export async function isPortFree(port: number): Promise<boolean> {
  return (await canListen("127.0.0.1", port)) && (await canListen("0.0.0.0", port));
}

async function canListen(host: string, port: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "EADDRINUSE" || error.code === "EACCES") resolve(false);
      else reject(error);
    });
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(true)));
  });
}

/**
 * The Redis and SQS ports of a run. `up` listens on each until the run ends, and each start of a
 * sidecar inherits the socket. Otherwise another user could take the port in between.
 */
export class HeldPorts {
  readonly #descriptors = new Map<number, number>();

  /** @returns false if the port is in use. Outside Linux it is only checked. */
  async hold(port: number): Promise<boolean> {
    if (process.platform !== "linux") return isPortFree(port);
    const descriptor = await holdPort(port);
    if (descriptor !== undefined) this.#descriptors.set(port, descriptor);
    return descriptor !== undefined;
  }

  descriptorOf(port: number): number | undefined {
    return this.#descriptors.get(port);
  }

  close(): void {
    for (const descriptor of this.#descriptors.values()) closeSync(descriptor);
    this.#descriptors.clear();
  }
}

/**
 * The first replica of a program gets the port in apps.yaml, and the others the next free ones. A
 * port that a program names is never given to another program's replica.
 * @returns The ports of each program's replicas, by its name. Programs without a port are absent.
 * @throws {LocalError} `PORT_IN_USE`, with the position of the port in apps.yaml.
 */
export async function planPorts(
  apps: readonly LocatedApp[],
  isFree: (port: number) => Promise<boolean>,
): Promise<ReadonlyMap<string, readonly number[]>> {
  const taken = new Set(apps.flatMap(({ app }) => (app.port === undefined ? [] : [app.port])));
  const plan = new Map<string, readonly number[]>();
  for (const located of apps) {
    const { port, replicas, name, command } = located.app;
    if (port === undefined || replicas === 0) continue;
    // A program that the user starts may be listening already.
    if (command !== undefined && !(await isFree(port))) throw portInUse(located, port);
    const ports = [port, ...(await takePorts(replicas - 1, port + 1, { taken, isFree }))];
    if (ports.length < replicas) throw portInUse(located, port);
    plan.set(name, ports);
  }
  return plan;
}

/**
 * Each front of a tier with `redis` gets the next free port from `redis.port` on. A port in use is
 * no error, because a developer's machine often runs a Redis, and programs are told their port.
 * @param programPorts The result of `planPorts`.
 * @returns The ports of each such program's replicas, by its name. They are 0 if `redis.port` is.
 * @throws {LocalError} `PORT_IN_USE`.
 */
export async function planRedisPorts(
  folder: Pick<LoadedFolder, "apps" | "tiers">,
  programPorts: ReadonlyMap<string, readonly number[]>,
  isFree: (port: number) => Promise<boolean>,
): Promise<ReadonlyMap<string, readonly number[]>> {
  const taken = new Set([...programPorts.values()].flat());
  const plan = new Map<string, readonly number[]>();
  for (const { app } of folder.apps) {
    const [tier] = redisTiersOf(folder, app.labels);
    if (tier === undefined) continue;
    const port = tier.resource.spec.redis?.port ?? 0;
    const ports =
      port === 0
        ? Array.from({ length: app.replicas }, () => 0)
        : await takePorts(app.replicas, port, { taken, isFree });
    if (ports.length < app.replicas) {
      const problem = `is ${port}, but too few ports above it are free for ${app.name}`;
      const parts = { problem, remedy: "Write a lower port." };
      throw new LocalError("PORT_IN_USE", [
        fieldProblem(tier.document, ["spec", "redis", "port"], parts),
      ]);
    }
    plan.set(app.name, ports);
  }
  return plan;
}

/**
 * Each replica that an `sqs` contract selects gets the next free port from 9324 on.
 * @param otherPorts The ports that are planned already.
 * @returns The ports of each such program's replicas, by its name.
 */
export async function planSqsPorts(
  folder: Pick<LoadedFolder, "apps" | "demands" | "capabilities">,
  otherPorts: readonly number[],
  isFree: (port: number) => Promise<boolean>,
): Promise<ReadonlyMap<string, readonly number[]>> {
  const taken = new Set(otherPorts);
  const plan = new Map<string, readonly number[]>();
  for (const { app } of folder.apps) {
    if (!usesSqs(folder, app)) continue;
    plan.set(app.name, await takePorts(app.replicas, defaultSqsPort, { taken, isFree }));
  }
  return plan;
}

/** Adds up to `count` free ports to `taken`, and returns them. */
async function takePorts(
  count: number,
  from: number,
  {
    taken,
    isFree,
  }: { readonly taken: Set<number>; readonly isFree: (port: number) => Promise<boolean> },
): Promise<number[]> {
  const ports: number[] = [];
  for (let next = from; ports.length < count && next <= 65_535; next++) {
    if (taken.has(next) || !(await isFree(next))) continue;
    taken.add(next);
    ports.push(next);
  }
  return ports;
}

function portInUse({ app, document, path }: LocatedApp, port: number): LocalError {
  const problem = `is ${port}, but another program uses this port (app ${app.name})`;
  const remedy = "Stop that program, or write another port.";
  return new LocalError("PORT_IN_USE", [
    fieldProblem(document, [...path, "port"], { problem, remedy }),
  ]);
}
