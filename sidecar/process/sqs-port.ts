/** Keeps the SQS listener open while an `sqs` contract selects the pod. It is loaded only then. */
import { errorMessage } from "../../runtime/error-message.ts";
import type { Health } from "../../runtime/index.ts";
import type { SqsComponents, SqsListener } from "../work/api/sqs/listener.ts";
import { sqsNameOf, type WorkResources } from "../work/service/work-resource.ts";

export interface SqsAddress {
  /** On loopback. With 0, the node does not serve SQS. */
  readonly port: number;
  /** The port's listening socket, if the parent holds it. @default the sidecar binds the port */
  readonly descriptor?: number | undefined;
}

const retryMs = 5_000;

export class SqsPort {
  readonly #address: SqsAddress;
  readonly #components: SqsComponents & { readonly health: Health };
  #resources: WorkResources = { demands: [], capabilities: [], descriptorSets: [] };
  #listener: SqsListener | undefined;
  #whyNotOpen: string | undefined;
  #cancelRetry: (() => void) | undefined;
  #updating = Promise.resolve();
  #isClosed = false;

  constructor(address: SqsAddress, components: SqsComponents & { readonly health: Health }) {
    this.#address = address;
    this.#components = components;
  }

  /** Why the port is not open although it should be. */
  get whyNotOpen(): string | undefined {
    return this.#whyNotOpen;
  }

  /** Sentences for `spillway status`. */
  get problems(): readonly string[] {
    if (this.#whyNotOpen !== undefined) return [this.#whyNotOpen];
    return this.#listener?.recentRefusals ?? [];
  }

  /** Call it after the node has applied the resources. It never rejects. */
  configure(resources: WorkResources): Promise<void> {
    this.#resources = resources;
    this.#listener?.queues.configure(resources);
    return this.#scheduleUpdate();
  }

  /** Returns the hidden messages to their queues, because the application has ended. */
  returnHidden(): void {
    for (const receiver of this.#listener?.queues.receivers ?? []) receiver.returnAll();
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#scheduleUpdate();
  }

  #scheduleUpdate(): Promise<void> {
    this.#updating = this.#updating.then(async () => {
      const { health, logger, timers } = this.#components;
      this.#cancelRetry?.();
      try {
        await this.#update();
        this.#whyNotOpen = undefined;
      } catch (error) {
        const reason =
          `The SQS port ${this.#address.port} cannot be opened (${errorMessage(error)}). ` +
          "Stop the program that has it, because that gets the jobs which are sent there.";
        if (this.#whyNotOpen === undefined) logger.error({ reason }, "SQS is not served");
        this.#whyNotOpen = reason;
        this.#cancelRetry = timers.after(retryMs, () => void this.#scheduleUpdate());
      }
      health.set("sqs", this.#whyNotOpen);
    });
    return this.#updating;
  }

  async #update(): Promise<void> {
    const { port, descriptor } = this.#address;
    const { demands, capabilities } = this.#resources;
    const isSelected = [...demands, ...capabilities].some((it) => sqsNameOf(it) !== undefined);
    // Clients of a port that the parent holds would hang if nobody accepted them.
    const isWanted = !this.#isClosed && port !== 0 && (isSelected || descriptor !== undefined);
    if (!isWanted) {
      await this.#listener?.close();
      this.#listener = undefined;
    } else if (this.#listener === undefined) {
      const { SqsListener } = await import("../work/api/sqs/listener.ts");
      const listener = new SqsListener(port, this.#components);
      await listener.listen(descriptor);
      listener.queues.configure(this.#resources);
      this.#listener = listener;
    }
  }
}
