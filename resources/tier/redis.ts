/** `spec.redis` of a SessionTier, its rules, and the defaults that depend on it. */
import { z } from "zod";
import { celRule, immutable, refusedWith } from "../schema/rule.ts";
import { formattedField, type StringFormat } from "../schema/string-format.ts";

/** The port that Redis clients use unless they are told another. */
export const defaultRedisPort = 6_379;

export const tagPathFormat: StringFormat = {
  pattern: /^(\$(\.[^.[\]"]+|\["[^"]+"\]|\[[0-9]{1,4}\])+|[^$].*)$/,
  form: "a path such as $.user or $.passport.user, or the name of a hash field",
  maxLength: 128,
};

/** A sidecar in a pod has no right to listen on a lower port. */
const privilegedPort = {
  problem: "is a privileged port",
  remedy: "Write a port from 1024 to 65535, or 0 for none.",
};

export const redisField = z
  .strictObject({
    port: z
      .int()
      .min(0)
      .max(65_535)
      .refine((it) => it === 0 || it >= 1_024, refusedWith(privilegedPort))
      .default(defaultRedisPort)
      .meta({
        description:
          "Port on 127.0.0.1 of each pod. With 0 there is only the unix socket. Under `spillway up`, each replica gets the next free one.",
        "x-kubernetes-validations": [celRule("self == 0 || self >= 1024", privilegedPort)],
      }),
    tags: z
      .array(formattedField(tagPathFormat, { description: "One path." }))
      .max(4)
      .default([])
      .meta({
        description:
          "Where a session names its user, in JSON, in PHP's serialization or in a hash. The text there is a tag, by which you list sessions and sign out everywhere.",
      }),
  })
  .meta({
    description:
      "Lets programs use the sessions through the Redis protocol. It excludes `perPod`, " +
      "`relief.valkey` and `relief.gateway`. You cannot add, change or remove it later.",
    "x-kubernetes-validations": [immutable],
  });

/** The part of a spec that the rules read. */
export interface RedisSpec {
  readonly redis?: unknown;
  readonly indexes?: unknown;
  readonly relief?: { readonly valkey?: unknown; readonly gateway?: unknown } | undefined;
}

/** The requirements that `redis` and `indexes` place on the rest of the spec. */
export const redisRules = [
  {
    holds: ({ redis, indexes }: RedisSpec) => indexes === undefined || redis !== undefined,
    cel: "!has(self.indexes) || has(self.redis)",
    problem: "has indexes without redis, but only a tier with redis can be searched",
    remedy: "Remove indexes, or create the SessionTier with redis: {}.",
  },
  ...(["valkey", "gateway"] as const).map((field) => ({
    holds: ({ redis, relief }: RedisSpec) => redis === undefined || relief?.[field] === undefined,
    cel: `!has(self.redis) || !has(self.relief) || !has(self.relief.${field})`,
    problem: `has both redis and relief.${field}, but Redis commands only find sessions that the relief pods store`,
    remedy: "Write only one of them.",
  })),
];

/** Frameworks write larger sessions than the SDK. An empty one of Spring has 1.6 KB. */
export const tableDefaults = {
  entryCount: { otherwise: 10_000, withRedis: 1_000 },
  entrySizeBytes: { otherwise: 1_024, withRedis: 16_384 },
} as const;

/** The environment variables by which a program finds its Redis listener. */
export function redisVariables(socketPath: string, port: number): Record<string, string> {
  const url = `redis://127.0.0.1:${String(port)}`;
  return { SPILLWAY_REDIS_SOCKET: socketPath, ...(port === 0 ? {} : { SPILLWAY_REDIS_URL: url }) };
}
