/**
 * The decisions of the sidecar's side of the control stream: what to cache, and when to connect,
 * report and renew. Start at `ControlEngine`. This module has no sockets, files or keys.
 */
export type {
  ConfigOutcome,
  ControlEffect,
  ControlIdentity,
  ControlInput,
  ControlLogEvent,
  FreshToken,
  AppliedResource,
  ResourceKind,
  FullConfig,
} from "./control-events.ts";
export { controlLimits } from "./control-limits.ts";
export { ControlEngine, type ControlEngineOptions } from "./control-engine.ts";
export { ConfigCache, type StoredConfig } from "./config-cache.ts";
