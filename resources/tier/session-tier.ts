/** The SessionTier: sessions in the memory of the pods that use them. */
import { z } from "zod";
import { durationField, durationMs } from "../schema/duration.ts";
import { notAbove } from "../schema/order.ts";
import { quantityField, quantityFormat } from "../schema/quantity.ts";
import { perPodField, perPodRules, type PerPodSpec } from "./per-pod.ts";
import { redisField, redisRules, type RedisSpec, tableDefaults } from "./redis.ts";
import { reliefPods } from "./relief-pods.ts";
import { resource } from "../schema/resource.ts";
import { celRule, dependentDefaultKeyword, immutable, refusedWith } from "../schema/rule.ts";
import { indexesField } from "./search-indexes.ts";
import { selectorField } from "../schema/selector.ts";
import { sessionTierStatus } from "./session-tier-status.ts";
import { quantityBytes } from "../settings/index.ts";
import {
  exampleKeyword,
  formattedField,
  matchesExpression,
  type StringFormat,
} from "../schema/string-format.ts";

/** 64 bits as a string, because a JSON number would lose digits. */
export const hashSeedFormat: StringFormat = {
  pattern: /^[0-9a-fA-F]{16}$/,
  form: "16 hex digits such as 5f3a09c2d41b7e86",
  maxLength: 16,
};

const table = z
  .strictObject({
    entryCount: z
      .int()
      .min(1)
      .max(67_108_864)
      .optional()
      .meta({
        description:
          "Number of sessions for which each pod has room. Default: 10000, or 1000 with `redis`.",
        [dependentDefaultKeyword]: tableDefaults.entryCount,
      }),
    entrySizeBytes: z
      .int()
      .min(64)
      .max(1_048_576)
      .optional()
      .meta({
        description:
          "Bytes for one session: its id, its value, 8 for each tag, and 32 more. In a shared tier, a larger value of up to 256 KiB is stored, but not cached. Default: 1024, or 16384 with `redis`.",
        [dependentDefaultKeyword]: tableDefaults.entrySizeBytes,
      }),
    hashSeed: formattedField(hashSeedFormat, {
      description:
        "Secret number for the table's hash function, 16 hex digits. If absent, each table has a random one. In a shared tier, it cannot be changed later.",
    }).optional(),
  })
  .meta({
    description:
      "The table of sessions in each pod. If you change it, the sessions move to a new table.",
  });

const ttlOrder = notAbove({ low: "idle", high: "absolute", isOptional: true }, "duration");
const ttlBounds = { min: "1s", max: "8760h" } as const;

const ttl = z
  .strictObject({
    idle: durationField(
      "A session ends after this time without use. Default: 30m, but a key that a Redis client writes without a TTL stays.",
      ttlBounds,
    ).optional(),
    absolute: durationField(
      "A session ends after this time, even if it is in use. Default: 24h, or `idle` if that is more, but a session with a longer TTL than that has no such limit. With `redis`, there is no default.",
      ttlBounds,
    ).optional(),
  })
  .superRefine(ttlOrder.refine)
  // A sidecar of the release before refuses a maximum age below the default idle time.
  .transform((it) =>
    it.absolute !== undefined && durationMs(it.absolute) < durationMs("30m")
      ? { ...it, idle: it.idle ?? it.absolute }
      : it,
  )
  .meta({
    description: "How long sessions last, unless the program says otherwise.",
    ...ttlOrder.meta,
  });

const front = z
  .strictObject({
    selector: selectorField(
      "Pods that use these sessions. Each has a table, which its programs share.",
    ),
  })
  .meta({
    description: "Which pods read and write the sessions.",
    [exampleKeyword]:
      "`front: { selector: { matchLabels: { app: web } } }`, with labels of your pods",
  });

const replicas = notAbove({ low: "minReplicas", high: "maxReplicas", otherwise: 9 }, "number");

const replicaCount = z.int().min(3).max(15);

const expansion = z
  .strictObject({
    minReplicas: replicaCount.default(3).meta({ description: "Fewest pods." }),
    maxReplicas: replicaCount.optional().meta({
      description:
        "Most pods. One is added when 80 % of the memory is in use, and removed below 40 %. Default: 9, or minReplicas if that is more.",
    }),
    memory: quantityField("Memory for sessions in each of these pods. `spillway up` ignores it.", {
      min: "16Mi",
      max: "64Gi",
    }).default("64Mi"),
  })
  .superRefine(replicas.refine)
  .transform(replicas.fill)
  .meta({
    description: "The pods that keep the sessions. Each session is on three of them.",
    ...replicas.meta,
  });

const aging = z
  .strictObject({
    storage: quantityField(
      "Size of the disk of each of these pods. The cluster's default storage class provides it. It cannot be changed later.",
      { min: "16Mi", max: "1024Gi", rules: [immutable] },
    ).default("1Gi"),
  })
  .meta({
    description:
      "Saves sessions on disks, and caches them in memory. They then survive when all these pods " +
      "stop together. Without it they end with the last of these pods.",
  });

/** Whether an object has a field, or one of `relief` such as `relief.aging`. */
const hasField = (object: string, field: string): string =>
  field.startsWith("relief.")
    ? `(has(${object}.relief) && has(${object}.${field}))`
    : `has(${object}.${field})`;

/** The rule that an optional field of the spec cannot be added or removed after creation. */
const immutablePresence = (field: string) =>
  celRule(
    `${hasField("self", field)} == ${hasField("oldSelf", field)}`,
    {
      problem: "cannot be added or removed later",
      remedy: "Create a SessionTier with another name, and use that name in your programs.",
    },
    field,
  );

/** 1 … 65535. */
export const portPattern =
  "([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])";

const valkeyAddress: StringFormat = {
  pattern: new RegExp(`^(valkey|valkeys|redis|rediss)://[-A-Za-z0-9.]{1,253}:${portPattern}$`),
  form: "an address such as valkey://valkey.data:6379, with valkeys:// for TLS",
  maxLength: 280,
};

const oneKind = {
  problem: "has both cluster and sentinel",
  remedy: "Write only one of them.",
};

const valkey = z
  .strictObject({
    address: formattedField(valkeyAddress, {
      description: "Address of the server, of any node of a cluster, or of a sentinel.",
    }),
    cluster: z
      .boolean()
      .default(false)
      .meta({ description: "Whether the address belongs to a cluster." }),
    sentinel: z.string().min(1).max(64).optional().meta({
      description:
        "Name of the master that the sentinels watch. Write it if the address is a sentinel's.",
    }),
  })
  .refine((it) => !it.cluster || it.sentinel === undefined, refusedWith(oneKind))
  .meta({
    description:
      "A Valkey or Redis that you run keeps the sessions. The Secret TIER-valkey may have its " +
      "username and password, with this address, and ca.crt. Absent: these pods keep them.",
    "x-kubernetes-validations": [celRule("!self.cluster || !has(self.sentinel)", oneKind)],
  });

const gatewayUrl: StringFormat = {
  pattern: new RegExp(`^https?://[-A-Za-z0-9.]{1,253}(:${portPattern})?(/[-A-Za-z0-9._~%/]*)?$`),
  form: "an address such as http://sign-in.accounts/session",
  maxLength: 1_024,
};

const gateway = z
  .strictObject({
    url: formattedField(gatewayUrl, {
      description:
        "It gets a POST with the session's id as JSON. It must answer 200 with the session, or 404 if there is none.",
    }),
  })
  .meta({ description: "Another system that is asked for a session when no pod has it." });

const oneBackend = {
  problem: "has both aging and valkey, but sessions can be kept in one place only",
  remedy: "Write only one of them.",
};

/** The memory that the process of a relief pod needs under load, besides the sessions. */
const minProcessMemory = "128Mi";

const limitTooLow = {
  problem: "has a memory limit at which its pods would be killed when they fill up",
  remedy: `Raise pods.resources.limits.memory to expansion.memory plus ${minProcessMemory} or more, or lower expansion.memory.`,
};

const limitFits = [
  "has(self.valkey)",
  "!has(self.pods) || !has(self.pods.resources) || !has(self.pods.resources.limits)",
  "!has(self.pods.resources.limits.memory)",
  `!${matchesExpression(quantityFormat, "self.pods.resources.limits.memory")}`,
  `!${matchesExpression(quantityFormat, "self.expansion.memory")}`,
  `!quantity(self.pods.resources.limits.memory).isLessThan(quantity(self.expansion.memory).add(quantity('${minProcessMemory}')))`,
].join(" || ");

const relief = z
  .strictObject({
    expansion: expansion.prefault({}),
    aging: aging.optional(),
    valkey: valkey.optional(),
    gateway: gateway.optional(),
    pods: reliefPods.optional(),
  })
  .refine((it) => it.aging === undefined || it.valkey === undefined, refusedWith(oneBackend))
  .refine((it) => {
    const limitBytes = quantityBytes(it.pods?.resources?.limits?.memory ?? "");
    const neededBytes = quantityBytes(it.expansion.memory) + quantityBytes(minProcessMemory);
    return it.valkey !== undefined || !(limitBytes < neededBytes);
  }, refusedWith(limitTooLow))
  .meta({
    description:
      "The extra pods that store the sessions, which every selected pod caches. " +
      "Default: {}, unless `perPod` is set.",
    "x-kubernetes-validations": [
      celRule("!has(self.aging) || !has(self.valkey)", oneBackend),
      celRule(limitFits, limitTooLow),
    ],
  });

const certificatePattern: StringFormat = {
  pattern: /^([-A-Za-z0-9.]+\*?|\*)$/,
  form: "the name of a certificate such as web, or a prefix such as relief-*",
  maxLength: 64,
};

const certificateList = (description: string, byDefault = ["*"]) =>
  z
    .array(formattedField(certificatePattern, { description: "A name, or a prefix and `*`." }))
    .max(64)
    .default(byDefault)
    .meta({ description });

const certificates = z
  .strictObject({
    fronts: certificateList("The certificates that may use the sessions."),
    relief: certificateList("The certificates that may store them."),
    relays: certificateList(
      "The certificates that may be relays. A relay can act as any front, so by default none may.",
      [],
    ),
  })
  .meta({
    description:
      "Only for machines without Kubernetes: the certificates that may take each role. Absent: " +
      "all of the same CA. In a cluster, the operator admits the pods instead.",
  });

const relay = z
  .strictObject({
    replicas: z.int().min(1).max(64).default(2).meta({
      description: "Number of relay pods. `kubectl scale` and autoscalers change this field.",
    }),
  })
  .meta({
    description:
      "Puts relay pods between the fronts and the relief pods, so that a relief pod has few " +
      "connections however many fronts there are. You can add and remove it " +
      "at any time. `spillway up` ignores it.",
  });

const immutableSeed = celRule(
  "!has(oldSelf.relief) || (has(self.table.hashSeed) == has(oldSelf.table.hashSeed) && " +
    "(!has(self.table.hashSeed) || self.table.hashSeed == oldSelf.table.hashSeed))",
  {
    problem: "cannot be changed in a shared tier, because every user would be signed out",
    remedy: "Leave it as it was.",
  },
  "table.hashSeed",
);

const specRules = [...perPodRules, ...redisRules];

type RuledSpec = PerPodSpec & RedisSpec;

export const sessionTierSpec = z
  .strictObject({
    table: table.prefault({}),
    front,
    ttl: ttl.prefault({}),
    perPod: perPodField.optional(),
    relief: relief.optional(),
    relay: relay.optional(),
    redis: redisField.optional(),
    indexes: indexesField.optional(),
    maxStaleness: durationField(
      "Lets programs read sessions while the relief pods cannot be reached. After a call has failed, a pod may return a cached session that was last known to be current at most this long ago. It is marked as stale: it may have changed, or its user may have signed out. With 0s, such reads fail.",
      { min: "0s", max: "1h" },
    ).default("0s"),
    certificates: certificates.optional(),
  })
  .check(...specRules.map((rule) => z.refine<RuledSpec>(rule.holds, refusedWith(rule))))
  .transform((it) => {
    const column = it.redis === undefined ? "otherwise" : "withRedis";
    const { entryCount = tableDefaults.entryCount[column] } = it.table;
    const { entrySizeBytes = tableDefaults.entrySizeBytes[column] } = it.table;
    // The API server cannot fill this in, because it would do so in stored tiers too (per-pod.ts).
    const shared = it.perPod === true ? {} : { relief: it.relief ?? relief.parse({}) };
    return { ...it, ...shared, table: { ...it.table, entryCount, entrySizeBytes } };
  })
  .meta({
    description: "Which pods use the sessions, how many there may be, and how long they last.",
    [exampleKeyword]: "`spec: { front: { selector: { matchLabels: { app: web } } } }`",
    "x-kubernetes-validations": [
      ...["relief.aging", "relief.valkey", "redis"].map(immutablePresence),
      immutableSeed,
      ...specRules.map((rule) => celRule(rule.cel, rule)),
    ],
  });

export const sessionTierResource = resource({
  kind: "SessionTier",
  spec: sessionTierSpec,
  status: sessionTierStatus,
});

/** A parsed SessionTier, with all defaults filled in. */
export type SessionTier = z.output<typeof sessionTierResource>;
