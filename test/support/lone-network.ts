/** The network of a node that has no neighbours: its links lead to itself. */
import { Links } from "../../sidecar/peers/links.ts";
import type { SharingNetwork } from "../../sidecar/sessions/sharing/reliefs.ts";
import {
  type Logger,
  realClock,
  realRandom,
  realWallClock,
  silentLogger,
  type Timers,
} from "../../runtime/index.ts";

/** @param stateFolder for what outlives the node. */
export function loneNetwork(
  stateFolder: string,
  timers: Timers,
  logger: Logger = silentLogger,
): SharingNetwork {
  const self = { nodeId: "lone", incarnation: Date.now() };
  const ignore = (): void => undefined;
  const clock = realClock;
  const events = { announcement: ignore, ready: ignore };
  const links = new Links(self, events, { timers, logger });
  const neighbourhood = { links, want: ignore };
  return {
    ...self,
    stateFolder,
    neighbourhood,
    clock,
    wallClock: realWallClock,
    random: realRandom,
  };
}
