/** A SessionTier with `redis`, as compiled programs on loopback. */
import type { Json } from "../support/manifests.ts";
import { reservePort } from "../support/ports.ts";
import { type TierPlan, TierProcesses } from "../support/tier-processes.ts";

/** What differs from 2 fronts and 3 relief pods that connect without proxies. */
export interface RedisTierPlan extends Partial<TierPlan> {
  /** `redis.tags`. @default none */
  readonly tags?: readonly string[];
}

/** Where one front serves the Redis protocol. */
export interface RedisFront {
  /** Its name in `processes`. */
  readonly name: string;
  readonly socketPath: string;
  /** On 127.0.0.1. */
  readonly port: number;
  readonly url: string;
}

export interface RedisTier {
  /** For faults, such as `end("relief-0", "SIGKILL")`, and for the log, metrics and the SDK. */
  readonly processes: TierProcesses;
  /** @param index From 0. */
  readonly front: (index: number) => RedisFront;
  readonly close: () => void;
}

/** Resolves when the relief pods are ready. `dist/` must have been built. */
export async function startRedisTier(plan: RedisTierPlan = {}): Promise<RedisTier> {
  const { tags = [], fronts = 2, reliefs = 3, isDirect = true, ...others } = plan;
  const ports = await Promise.all(Array.from({ length: fronts }, () => reservePort()));
  const portOf = (name: string): number => ports[Number(/^web-(\d+)$/.exec(name)?.[1])] ?? 0;
  const specOf = (name: string): Json => ({ redis: { port: portOf(name), tags } });
  const processes = await TierProcesses.start({ ...others, fronts, reliefs, isDirect, specOf });
  const front = (index: number): RedisFront => {
    const name = `web-${index}`;
    const port = portOf(name);
    const socketPath = processes.redisSocketOf(name);
    return { name, socketPath, port, url: `redis://127.0.0.1:${port}` };
  };
  return { processes, front, close: processes.close };
}
