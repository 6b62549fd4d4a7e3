/**
 * The backend that runs a node in this process, without a sidecar or a socket. The node is loaded
 * when the first Demand or Capability starts, so a program that uses a sidecar never loads it.
 * Tests: test/conformance/work-backend.test.ts.
 */
import { setMaxListeners } from "node:events";
import { realTimers as timers } from "../../../runtime/clock.ts";
import type { WorkService } from "../../../sidecar/work/service/work-service.ts";
import { SdkError } from "../sdk-error.ts";
import type { WarningListener } from "../warning.ts";
import {
  capabilityKey,
  type CapabilitySpec,
  type DemandSpec,
  type WorkBackend,
} from "../work/work-backend.ts";
import type { EmbeddedConfig, EmbeddedNode, EmbeddedSpecs, OpenNode } from "./embedded-node.ts";
import { LocalStream } from "./local-stream.ts";

export interface EmbeddedBackendOptions {
  readonly config: EmbeddedConfig;
  readonly warn: WarningListener;
  readonly openNode: OpenNode;
}

/** All streams of a program to its own node. */
export class EmbeddedBackend implements WorkBackend {
  readonly #options: EmbeddedBackendOptions;
  readonly #demands = new Map<string, DemandSpec>();
  readonly #capabilities = new Map<string, CapabilitySpec>();
  /** Aborts with the error if the node cannot continue. */
  readonly #failed = new AbortController();
  #node: Promise<EmbeddedNode> | undefined;
  #closing: Promise<void> | undefined;
  /** Serializes the calls of `configure`. */
  #configuring: Promise<unknown> = Promise.resolve();

  constructor(options: EmbeddedBackendOptions) {
    this.#options = options;
    // Each Demand and each Capability listens.
    setMaxListeners(0, this.#failed.signal);
  }

  openDemand(spec: DemandSpec): ReturnType<WorkBackend["openDemand"]> {
    if (this.#demands.has(spec.name)) throw nameTaken("Demand", spec.name);
    this.#demands.set(spec.name, spec);
    const ready = async () => {
      const context = { work: await this.#configured(), timers };
      const { produceHandler } = await import("../../../sidecar/work/api/grpc/produce-stream.ts");
      return (stream: Parameters<typeof produceHandler>[0]) => produceHandler(stream, context);
    };
    return {
      open: (listener) => new LocalStream(ready(), listener, this.#failed.signal),
      close: () => this.#unregister(this.#demands, spec),
    };
  }

  openCapability(spec: CapabilitySpec): ReturnType<WorkBackend["openCapability"]> {
    registerCapability(this.#capabilities, spec);
    const ready = async () => {
      const context = { work: await this.#configured(), timers };
      const { workHandler } = await import("../../../sidecar/work/api/grpc/work-stream.ts");
      return (stream: Parameters<typeof workHandler>[0]) => workHandler(stream, context);
    };
    return {
      open: (listener) => new LocalStream(ready(), listener, this.#failed.signal),
      close: () => this.#unregister(this.#capabilities, spec),
    };
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    try {
      await (await this.#node)?.close();
    } catch {
      // The Demand or Capability that needed the node has already reported its failure to start.
    }
  }

  /** Starts the node if necessary, and applies the current Demands and Capabilities. */
  async #configured(): Promise<WorkService> {
    const { config, warn, openNode } = this.#options;
    this.#node ??= openNode(config, warn, (error) => {
      this.#failed.abort(error);
      void this.close();
    });
    const node = await this.#node;
    this.#failed.signal.throwIfAborted();
    const specs = (): EmbeddedSpecs => ({
      demands: [...this.#demands.values()],
      capabilities: [...this.#capabilities.values()],
    });
    const configuring = this.#configuring.then(() => node.configure(specs()));
    this.#configuring = configuring.catch(() => undefined);
    await configuring;
    return node.service.work;
  }

  async #unregister<S extends { readonly name: string }>(
    specs: Map<string, S>,
    spec: S,
  ): Promise<void> {
    if (specs.get(spec.name) === spec) specs.delete(spec.name);
    const isRunning = this.#node !== undefined && !this.#failed.signal.aborted;
    if (isRunning && this.#demands.size + this.#capabilities.size > 0) {
      await this.#configured();
    }
  }
}

/**
 * A Capability with the same contract replaces the older one of its name.
 * @throws {SdkError} `INVALID_OPTION` if one with another contract has the name.
 */
export function registerCapability(specs: Map<string, CapabilitySpec>, spec: CapabilitySpec): void {
  const older = specs.get(spec.name);
  if (older !== undefined && capabilityKey(older) !== capabilityKey(spec)) {
    throw nameTaken("Capability", spec.name);
  }
  specs.set(spec.name, spec);
}

function nameTaken(kind: string, name: string): SdkError {
  const message = `This program already has another ${kind} named "${name}". Use another name.`;
  return new SdkError("INVALID_OPTION", message);
}
