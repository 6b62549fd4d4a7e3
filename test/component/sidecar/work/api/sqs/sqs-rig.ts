/** The SQS port in front of a real queue, on a clock that the test moves. AWS's SDK calls it. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Message, ReceiveMessageRequest, SendMessageRequest } from "@aws-sdk/client-sqs";
import { expect, onTestFinished, vi } from "vitest";
import { capabilityResource } from "../../../../../../resources/demand/capability.ts";
import { demandResource } from "../../../../../../resources/demand/demand.ts";
import { sidecarResource } from "../../../../../../resources/index.ts";
import { createMetrics, Health, silentLogger } from "../../../../../../runtime/index.ts";
import { ManualClock } from "../../../../../../runtime/manual-clock.ts";
import { apiMetrics } from "../../../../../../sidecar/http/metrics.ts";
import { createProgramBudget } from "../../../../../../sidecar/http/server/program-budget.ts";
import { Resources } from "../../../../../../sidecar/process/resources.ts";
import { SqsPort } from "../../../../../../sidecar/process/sqs-port.ts";
import type { SqsComponents } from "../../../../../../sidecar/work/api/sqs/listener.ts";
import { Receiver } from "../../../../../../sidecar/work/api/sqs/receiver.ts";
import { createLoneNode } from "../../../../../../sidecar/work/lone-node.ts";
import { createWorkService } from "../../../../../../sidecar/work/create-work-service.ts";
import { eventually } from "../../../../../support/eventually.ts";
import { reservePort } from "../../../../../support/ports.ts";
import { queueUrl, sqsCapability, sqsClient, sqsDemand } from "./sqs-client.ts";

type Manifest = ReturnType<typeof sqsDemand> & { readonly isStandby?: boolean };

/** The delay after the first failure. */
export const backoffMs = 10_000;

/** The Demand and the Capability `jobs`. Its visibility timeout is 30 s. */
export function queueManifests(queue: string, demandSpec: object = {}): [Manifest, Manifest] {
  const usual = { retry: { backoff: { initial: "10s" } } };
  return [sqsDemand("jobs", queue, { ...usual, ...demandSpec }), sqsCapability("jobs", queue)];
}

export class SqsRig {
  readonly clock = new ManualClock();
  /** The clock begins at a full hour. */
  readonly wallClock = { nowEpochMs: () => Date.UTC(2030, 0) + this.clock.nowMs() };
  readonly node = createLoneNode({
    clock: this.clock,
    timers: this.clock,
    wallClock: this.wallClock,
    onIncompatible() {},
  });
  readonly work = createWorkService(this.node);
  readonly health = new Health();
  readonly port: number;
  readonly sqsPort: SqsPort;
  readonly sqs: ReturnType<typeof sqsClient>;
  readonly url: { readonly QueueUrl: string };
  /** The receives that have reached the listener. */
  readonly receives = vi.spyOn(Receiver.prototype, "receive");
  readonly #emptyReceives = vi.spyOn(Receiver.prototype, "receiveNothing");
  readonly #resources = new Resources("");

  constructor(port: number, queue: string, components: Partial<SqsComponents> = {}) {
    const { work, health, clock: timers } = this;
    const metrics = createMetrics({ processMetrics: false }).register(apiMetrics);
    const usual = { work, health, timers, metrics, logger: silentLogger };
    this.port = port;
    this.sqsPort = new SqsPort(
      { port },
      { ...usual, budget: createProgramBudget(), ...components },
    );
    this.sqs = sqsClient(port);
    this.url = queueUrl(queue);
    onTestFinished(async () => {
      const closed = this.sqsPort.close();
      await this.elapse(1_000);
      await closed;
      this.sqs.destroy();
      this.node.close("the test has ended");
      vi.restoreAllMocks();
    });
  }

  static async start(queue = "Mails_EU", demandSpec: object = {}): Promise<SqsRig> {
    const rig = new SqsRig(await reservePort(), queue);
    expect(await rig.configure(queueManifests(queue, demandSpec))).toEqual([]);
    return rig;
  }

  /** @returns the sidecar's refusals. */
  async configure(manifests: readonly Manifest[]): Promise<readonly string[]> {
    const messages = manifests.map(({ isStandby, ...it }) => {
      const schema = it.kind === "Demand" ? demandResource : capabilityResource;
      return sidecarResource(schema.parse(it), { ...it.metadata, isStandby });
    });
    const validated = this.#resources.update({ resources: messages, descriptorSets: [] });
    this.node.configure(validated.resources, []);
    await Promise.all([this.sqsPort.configure(validated.resources), this.elapse(1_000)]);
    return validated.refusals;
  }

  async elapse(ms: number): Promise<void> {
    const endMs = this.clock.nowMs() + ms;
    do for (let turn = 0; turn < 10; turn++) await nextTurn();
    while (this.clock.fireNext(endMs));
    this.clock.advanceTo(endMs);
  }

  send(MessageBody: string, more: Partial<SendMessageRequest> = {}) {
    return this.sqs.sendMessage({ ...this.url, MessageBody, ...more });
  }

  /** Adds a job as the SDK, SQL or a schedule does. */
  async add(json: string, options = {}, demand = "jobs"): Promise<void> {
    expect(await this.work.add(demand, Buffer.from(json), options)).toMatchObject({ ok: true });
  }

  /** Moves the clock in steps of 50 ms until the listener has its response. */
  async receive(more: Partial<ReceiveMessageRequest> = {}): Promise<Message[]> {
    const spies = [this.receives.mockClear(), this.#emptyReceives.mockClear()];
    const calls = () => spies.flatMap(({ mock }) => mock.settledResults);
    const all = { MessageSystemAttributeNames: ["All" as const], MessageAttributeNames: ["All"] };
    const response = this.sqs.receiveMessage({ ...this.url, ...all, ...more });
    await eventually(() => calls().length > 0, { intervalMs: 1 });
    await this.elapse(0);
    while (calls().some(({ type }) => type === "incomplete")) await this.elapse(50);
    return (await response).Messages ?? [];
  }

  async receiveOne(more: Partial<ReceiveMessageRequest> = {}): Promise<Message> {
    return (await this.receive(more))[0] ?? expect.fail("no message has come");
  }

  delete({ ReceiptHandle }: Message) {
    return this.sqs.deleteMessage({ ...this.url, ReceiptHandle });
  }

  async hide({ ReceiptHandle }: Message, VisibilityTimeout: number): Promise<void> {
    await this.sqs.changeMessageVisibility({ ...this.url, ReceiptHandle, VisibilityTimeout });
    await this.elapse(0);
  }

  /** The job of a message. */
  async job({ ReceiptHandle = "" }: Message) {
    const found = await this.work.call({
      case: "lookup",
      value: ReceiptHandle.split(".")[0] ?? "",
    });
    return found.ok ? found.value : expect.fail(found.refusal.detail);
  }

  /** The jobs by state, without the zeros. */
  get counts(): Record<string, number> {
    const counts = this.work.demands().find(({ name }) => name === "jobs")?.counts;
    return Object.fromEntries(Object.entries(counts ?? {}).filter(([, count]) => count > 0));
  }

  /** Sends a request without the SDK. */
  post(body: string, headers: Record<string, string> = {}, path = "/"): Promise<Response> {
    const signed = { authorization: "AWS4-HMAC-SHA256 any", ...headers };
    return fetch(`http://127.0.0.1:${this.port}${path}`, { method: "POST", body, headers: signed });
  }
}
