/** The networking that all simulated queue pods share: channels, and messages to other pods. */
import type { PodMessage } from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import {
  type ToDemand,
  type ToWorker,
  ToWorkerSchema,
} from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Member } from "../../../sidecar/terms/queue-term.ts";
import type { DemandReply } from "../../../sidecar/work/queue/demand-events.ts";
import type { QueuePodEffect, QueuePodInput } from "../../../sidecar/work/replication/index.ts";
import { decodePodMessage, encodePodMessage } from "../../../sidecar/work/wire/pod-codec.ts";
import type { CallInput } from "../../support/demand-rig.ts";
import { carried, type Dependencies, firstTimeNumber, periodMs } from "./dependencies.ts";
import { SimProcess } from "./partitioned-network.ts";

/** The worker's end of a channel. */
export interface ChannelEnd extends SimProcess {
  receive(channelId: number, message: ToWorker | undefined, sentAtMs: number): void;
}

/** A schedule on a wall clock that is wrong by up to 2 s. Its request names the due time. */
export function skewedSchedule({ world, random }: Dependencies) {
  const skewMs = random.integer(-2_000, 2_000);
  const timeOf = (epochMs: number): number => Math.floor(epochMs / periodMs);
  const calendar = {
    nowEpochMs: () => Math.max(0, world.nowMs + skewMs),
    nextEpochMs: (_: unknown, afterEpochMs: number) => (timeOf(afterEpochMs) + 1) * periodMs,
  };
  const schedule = {
    ...{ name: "report", cron: "*/10 * * * * *", timeZone: "UTC" },
    get request(): Uint8Array {
      const number = firstTimeNumber + timeOf(calendar.nowEpochMs());
      return Uint8Array.of(number >> 8, number);
    },
  };
  return { calendar, schedules: [schedule] };
}

export abstract class ConnectedPod extends SimProcess {
  readonly self: Member;
  abstract readonly hurtUntilMs: number;
  readonly #dependencies: Dependencies;
  readonly #channels = new Map<number, { readonly worker: ChannelEnd; readonly id: number }>();
  readonly #replies = new Map<number, (reply: DemandReply) => void>();
  #lastChannelId = 0;
  /** A subclass has the lower numbers for its own calls. */
  #lastCall = 1_000_000;

  constructor(self: Member, dependencies: Dependencies) {
    super(self.nodeId, dependencies.world);
    this.self = self;
    this.#dependencies = dependencies;
  }

  abstract handle(input: QueuePodInput): void;

  /** Makes a call at this pod's queue. */
  call(input: CallInput, onReply?: (reply: DemandReply) => void): void {
    const call = ++this.#lastCall;
    if (onReply !== undefined) this.#replies.set(call, onReply);
    this.handle({ ...input, call });
  }

  /** A message from a worker. Undefined closes the channel. */
  receive(worker: ChannelEnd, id: number, message: ToDemand | undefined): void {
    let [channelId] =
      [...this.#channels].find(([, it]) => it.worker === worker && it.id === id) ?? [];
    if (channelId === undefined) {
      if (message?.kind.case !== "hello") return;
      channelId = ++this.#lastChannelId;
      this.#channels.set(channelId, { worker, id });
      this.handle({
        type: "channelOpened",
        channelId,
        peer: { nodeId: worker.id, incarnation: 1 },
      });
    }
    if (message === undefined) this.#loseChannel(channelId);
    else this.handle({ type: "message", channelId, message });
  }

  connected(peer: SimProcess): void {
    if (peer instanceof ConnectedPod) this.handle({ type: "podConnected", nodeId: peer.id });
  }

  disconnected(peer: SimProcess): void {
    if (peer instanceof ConnectedPod) this.handle({ type: "podDisconnected", nodeId: peer.id });
    for (const [id, { worker }] of this.#channels) if (worker === peer) this.#loseChannel(id);
  }

  #loseChannel(channelId: number): void {
    this.#channels.delete(channelId);
    this.handle({ type: "channelLost", channelId, clean: false });
  }

  /** For how long a message occupies its connection. */
  protected transferMs(_to: string, _message: PodMessage): number {
    return 0;
  }

  /** Performs the effects that send, reply, or tell of an outcome. It ignores the others. */
  protected carry(effect: QueuePodEffect, queueId: number | undefined): void {
    const { network, promises } = this.#dependencies;
    if (effect.type === "sendToPod") {
      const { isEncoded } = this.#dependencies;
      const message = isEncoded
        ? decodePodMessage(encodePodMessage(effect.message))
        : effect.message;
      if (message === undefined) throw new Error("a pod has sent a message that others refuse");
      const deliver = (pod: SimProcess): void => {
        if (pod instanceof ConnectedPod)
          pod.handle({ type: "podMessage", from: this.self, message });
      };
      network.send(this, effect.to, deliver, { transferMs: this.transferMs(effect.to, message) });
    } else if (effect.type === "send" || effect.type === "closeChannel") {
      const channel = this.#channels.get(effect.channelId);
      if (channel === undefined) return;
      const message =
        effect.type === "send"
          ? carried(this.#dependencies, ToWorkerSchema, effect.message)
          : undefined;
      if (message === undefined) this.#channels.delete(effect.channelId);
      const grants = message?.kind.case === "deliver" ? message.kind.value.jobs : [];
      for (const { id } of grants) promises.grantSent(id, queueId);
      const { nowMs } = this.world;
      const { worker, id } = channel;
      network.send(this, worker.id, () => worker.receive(id, message, nowMs));
    } else if (effect.type === "reply") {
      this.#replies.get(effect.call)?.(effect.reply);
      this.#replies.delete(effect.call);
    } else if (effect.type === "outcome") {
      promises.resultSent(effect.job.id, queueId);
    } else if (effect.type === "addedJobEnded") {
      promises.outcomeArrived(this, effect.id, effect.job);
    }
  }
}
