/**
 * The sidecar's side of the control stream: the token file, keys, the state folder and the stream
 * itself. Start at `ControlClient`. All decisions are made in `sidecar/control/protocol`.
 *
 * Invariant: the private key leaves this process only to be written to the state folder.
 */
export {
  ControlClient,
  type ControlClientComponents,
  type ControlClientOptions,
} from "./control-client.ts";
export { ControlError, type ControlErrorCode } from "./control-error.ts";
export { controlMetrics } from "./metrics.ts";
export type { ControlCredentials, ControlledNode } from "./ports.ts";
