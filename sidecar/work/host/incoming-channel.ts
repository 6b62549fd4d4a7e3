import { create } from "@bufbuild/protobuf";
import { ToWorkerSchema } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Logger } from "../../../runtime/index.ts";
import { decodeToDemand, encodeToWorker } from "../wire/work-messages.ts";
import type { DemandHost } from "./demand-host.ts";
import type { ChannelId, ChannelHandler, ChannelPeer, Channels } from "../../peers/channels.ts";

export interface IncomingChannelComponents {
  readonly demands: ReadonlyMap<string, DemandHost>;
  readonly channels: Channels;
  readonly logger: Logger;
}

/**
 * A channel that a peer's Capability has opened. Its first message names the Demand, to which all
 * messages are then forwarded.
 */
export class IncomingChannel implements ChannelHandler {
  readonly #peer: ChannelPeer;
  readonly #components: IncomingChannelComponents;
  #demand: DemandHost | undefined;

  constructor(channel: ChannelId, peer: ChannelPeer, components: IncomingChannelComponents) {
    this.#peer = peer;
    this.#components = components;
    components.logger.debug({ peer: peer.nodeId, link: channel }, "a peer opened a channel");
  }

  onMessage(channel: ChannelId, message: Uint8Array): void {
    this.#demand ??= this.#open(channel, message);
    this.#demand?.onMessage(channel, message);
  }

  onLost(channel: ChannelId, clean: boolean): void {
    this.#demand?.onLost(channel, clean);
  }

  #open(channel: ChannelId, message: Uint8Array): DemandHost | undefined {
    const { channels, demands } = this.#components;
    const decoded = decodeToDemand(message);
    if (!decoded.ok || decoded.value.kind.case !== "hello") {
      channels.refuse(channel, decoded.ok ? "a channel must begin with Hello" : decoded.reason);
      return undefined;
    }
    const { demand } = decoded.value.kind.value;
    const host = demands.get(demand);
    if (host === undefined) {
      this.#refuse(channel, demand);
      return undefined;
    }
    const { nodeId, incarnation, connection } = this.#peer;
    host.channelOpened(channel, { nodeId, incarnation }, connection?.rttMs);
    return host;
  }

  /** The Demand no longer exists. The peer acted on an outdated announcement. */
  #refuse(channel: ChannelId, demand: string): void {
    const reason = `there is no demand ${demand.slice(0, 63)} here`;
    const message = create(ToWorkerSchema, { kind: { case: "draining", value: { reason } } });
    this.#components.channels.send(channel, encodeToWorker(message));
    this.#components.channels.close(channel);
  }
}
