/** Runs `Gossip` over a node's connections. discovery/gossip.ts explains the protocol. */
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { create, toBinary } from "@bufbuild/protobuf";
import { GossipSchema, type Rumor } from "../../proto/gen/spillway/discovery/v1/gossip_pb.ts";
import { EnginePump } from "../../runtime/engine/engine-pump.ts";
import { errorMessage } from "../../runtime/error-message.ts";
import type { Health, Logger, Timers } from "../../runtime/index.ts";
import { isNodeId } from "../../runtime/pure/node-id.ts";
import { assertNever, type Clock, type NodeId, type Random } from "../../runtime/pure/ports.ts";
import { readMessage } from "../../runtime/pure/read-message.ts";
import { type ChannelId, gossipService } from "./channels.ts";
import {
  type Description,
  discoveryLimits,
  type Endpoint,
  formatEndpoint,
  Gossip,
  type GossipEffect,
  type GossipInput,
  gossipLimits,
  type GossipOptions,
  isName,
} from "./discovery/index.ts";
import { defaultSkippedInterfaces } from "./multicast/index.ts";
import type { Neighbourhood } from "./neighbourhood.ts";
import type { PeerTransport } from "./transport/ports.ts";

export interface GossipHostOptions extends GossipOptions {
  /** The address that the peer listener is bound to. */
  readonly host: string;
  /** The addresses that peers should dial. If empty, those of the listener are used. */
  readonly advertiseAddresses: readonly string[];
}

export interface GossipHostComponents {
  readonly neighbourhood: Neighbourhood;
  readonly transport: Pick<PeerTransport, "identify">;
  readonly health: Pick<Health, "set">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

const addressPeriodMs = 10_000;
const maxServiceLength = 80;
/** The nodes of a cluster rarely start at the same moment, so a seed has this long to answer. */
const seedGraceMs = 3_000;

export class GossipHost {
  readonly #options: GossipHostOptions;
  readonly #components: GossipHostComponents;
  readonly #gossip: Gossip;
  readonly #pump: EnginePump<GossipInput, GossipEffect>;
  readonly #outgoing = new Map<NodeId, ChannelId>();
  /** Why each seed has not answered its last probe, or undefined. */
  #seedFailures = new Map<string, string | undefined>();
  #aloneSinceMs: number;
  #problem: string | undefined;
  #addresses: string | undefined;
  #cancelTimer: () => void = () => undefined;

  constructor(options: GossipHostOptions, components: GossipHostComponents) {
    const { neighbourhood, random, clock } = components;
    this.#options = options;
    this.#components = components;
    this.#aloneSinceMs = clock.nowMs();
    this.#gossip = new Gossip(options, random);
    this.#pump = new EnginePump(this.#gossip, {
      ...components,
      perform: (effect) => this.#perform(effect),
    });
    neighbourhood.channels.serve(gossipService, (_channel, { nodeId }) => ({
      onMessage: (channel, bytes) => this.#receive(channel, nodeId, bytes),
      onLost: () => undefined,
    }));
    neighbourhood.observe((type, nodeId) => {
      if (type === "connected") this.#open(nodeId);
      else this.#pump.handle({ type, nodeId });
    });
    this.#followAddresses();
  }

  /** Why no peer can be reached, if that is so. */
  get problem(): string | undefined {
    return this.#problem;
  }

  describe(description: Partial<Description>): void {
    this.#pump.handle({ type: "describe", description });
  }

  setSeeds(seeds: readonly Endpoint[]): void {
    this.#seedFailures = new Map(seeds.map((seed) => [formatEndpoint(seed), undefined]));
    this.#pump.handle({ type: "seeds", seeds });
    this.#reportProblem();
  }

  /** Checks whether another process with this node's certificate listens at these endpoints. */
  probeNamesake(endpoints: readonly Endpoint[]): void {
    this.#pump.handle({ type: "namesake", endpoints });
  }

  /** The other nodes that offer a service, sorted. */
  nodesWith(service: string): readonly NodeId[] {
    return this.#gossip.nodesWith(service);
  }

  /** Tells the peers that this node stops. Call it while the connections are open. */
  close(): void {
    this.#pump.handle({ type: "stop" });
    this.#pump.close();
    this.#cancelTimer();
    this.#seedFailures.clear();
    this.#components.neighbourhood.channels.flush();
  }

  #followAddresses(): void {
    const addresses = ownAddresses(this.#options).slice(0, discoveryLimits.addressesPerNode);
    if (addresses.join() !== this.#addresses) this.describe({ addresses });
    this.#addresses = addresses.join();
    const { timers } = this.#components;
    this.#cancelTimer = timers.after(addressPeriodMs, () => this.#followAddresses());
  }

  #open(nodeId: NodeId): void {
    const channel = this.#components.neighbourhood.channels.open(nodeId, gossipService, {
      onMessage: () => undefined,
      onLost: (lost) => {
        if (this.#outgoing.get(nodeId) !== lost) return;
        this.#outgoing.delete(nodeId);
        this.#aloneSinceMs = this.#components.clock.nowMs();
        this.#pump.handle({ type: "disconnected", nodeId });
      },
    });
    if (channel === undefined) return;
    this.#outgoing.set(nodeId, channel);
    this.#pump.handle({ type: "connected", nodeId });
    this.#reportProblem();
  }

  #receive(channel: ChannelId, from: NodeId, bytes: Uint8Array): void {
    const rumors = decodeRumors(bytes);
    if (rumors !== undefined) this.#pump.handle({ type: "received", from, rumors });
    else this.#components.neighbourhood.channels.refuse(channel, "its gossip exceeds a limit");
  }

  #perform(effect: GossipEffect): void {
    const { neighbourhood } = this.#components;
    switch (effect.type) {
      case "send": {
        const channel = this.#outgoing.get(effect.to);
        const message = create(GossipSchema, { rumors: [...effect.rumors] });
        if (channel !== undefined) {
          neighbourhood.channels.send(channel, () => toBinary(GossipSchema, message));
        }
        break;
      }
      case "report":
        neighbourhood.report(effect.input);
        break;
      case "want":
        neighbourhood.want(gossipService, effect.nodeIds);
        break;
      case "probe":
        void this.#probe(effect.endpoint);
        break;
      default:
        assertNever(effect);
    }
  }

  async #probe(endpoint: Endpoint): Promise<void> {
    let nodeId: NodeId | undefined;
    let failure: string | undefined;
    try {
      nodeId = await this.#components.transport.identify(endpoint);
    } catch (error) {
      failure = errorMessage(error);
    }
    const address = formatEndpoint(endpoint);
    if (this.#seedFailures.has(address)) this.#seedFailures.set(address, failure);
    this.#pump.handle({ type: "probed", endpoint, nodeId });
    this.#reportProblem();
  }

  #reportProblem(): void {
    const { clock, health, logger } = this.#components;
    const failures = [...this.#seedFailures.values()].filter((it) => it !== undefined);
    const isAlone = this.#outgoing.size === 0 && clock.nowMs() - this.#aloneSinceMs > seedGraceMs;
    const problem =
      isAlone && failures.length > 0
        ? `no peer can be reached (${failures.slice(0, 3).join("; ")}). Check that one of them ` +
          "runs, that its port is open, and that both certificates are from the same CA"
        : undefined;
    if (problem !== undefined && this.#problem === undefined) {
      logger.error({ reason: problem }, "this node is alone");
    }
    this.#problem = problem;
    health.set("peers", problem);
  }
}

function ownAddresses({ host, advertiseAddresses }: GossipHostOptions): string[] {
  if (advertiseAddresses.length > 0) return [...advertiseAddresses];
  if (host !== "0.0.0.0" && host !== "::") return [host];
  const skipped = new RegExp(defaultSkippedInterfaces);
  const addresses = Object.entries(networkInterfaces())
    .flatMap(([name, all = []]) => (skipped.test(name) ? [] : all))
    .filter((it) => !it.internal && (it.family === "IPv4" || (host === "::" && it.scopeid === 0)))
    .map(({ address }) => address);
  return addresses.length > 0 ? addresses : ["127.0.0.1"];
}

/** @returns undefined if the message is malformed or exceeds a limit. */
export function decodeRumors(bytes: Uint8Array): readonly Rumor[] | undefined {
  if (bytes.length > gossipLimits.messageBytes) return undefined;
  try {
    const { rumors } = readMessage(GossipSchema, bytes);
    const isValid = rumors.length <= gossipLimits.rumorsPerMessage && rumors.every(isWithinLimits);
    return isValid ? rumors : undefined;
  } catch {
    return undefined;
  }
}

function isWithinLimits({ nodeId, incarnation, addresses, port, demands, services }: Rumor) {
  return (
    isNodeId(nodeId) &&
    incarnation <= BigInt(Number.MAX_SAFE_INTEGER) &&
    port <= 65_535 &&
    addresses.length <= discoveryLimits.addressesPerNode &&
    addresses.every((it) => it.length <= discoveryLimits.addressLength && isIP(it) !== 0) &&
    demands.length <= discoveryLimits.demandsPerNode &&
    demands.every(({ name }) => isName(name)) &&
    services.length <= gossipLimits.servicesPerNode &&
    services.every((it) => it.length <= maxServiceLength)
  );
}
