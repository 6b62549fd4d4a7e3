/** The network of a node that has no neighbours. Its channels connect only to itself. */
import { Channels } from "../../../../sidecar/peers/channels.ts";
import type { TierNetwork } from "../../../../sidecar/sessions/relief/reliefs.ts";
import {
  type Logger,
  realClock,
  realRandom,
  realWallClock,
  silentLogger,
  type Timers,
} from "../../../../runtime/index.ts";

/** @param stateFolder holds the files that outlive the node. */
export function singleNodeNetwork(
  stateFolder: string,
  timers: Timers,
  logger: Logger = silentLogger,
): TierNetwork {
  const self = { nodeId: "lone", incarnation: Date.now() };
  const ignore = (): void => undefined;
  const clock = realClock;
  const events = { announcement: ignore, ready: ignore };
  const channels = new Channels(self, events, { timers, logger });
  const neighbourhood = { channels, want: ignore };
  return {
    ...self,
    stateFolder,
    neighbourhood,
    clock,
    wallClock: realWallClock,
    random: realRandom,
  };
}
