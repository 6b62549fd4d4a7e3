/**
 * The decisions of the sidecar's side of the control stream: what to cache, and when to connect,
 * report and renew. Start at `ControlEngine`. This module has no sockets, files or keys.
 */
export type {
  ConfigOutcome,
  ControlEffect,
  ControlIdentity,
  ControlInput,
  ControlNote,
  FreshToken,
  ResourceInForce,
  ResourceKind,
  WholeConfig,
} from "./control-events.ts";
export { controlLimits } from "./control-limits.ts";
export { ControlSession, type ControlSessionOptions } from "./control-session.ts";
export { HeldConfig, type StoredConfig } from "./held-config.ts";
