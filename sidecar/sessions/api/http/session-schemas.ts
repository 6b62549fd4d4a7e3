/** The JSON schemas of the session routes' headers, queries and `scope`. */

const ttl = {
  type: "string",
  maxLength: 64,
  description:
    "The session ends after this time without use, for example 30m. Default: `ttl.idle` of the SessionTier.",
} as const;

/** The schema of `scope`, which says whether a response covers one pod or all. */
export const scopeSchema = {
  type: "string",
  enum: ["this pod only", "every pod"],
  description:
    "`this pod only`: pods do not share their sessions, so the answer covers one pod. Ask each of them.",
} as const;

export const touchHeadersSchema = { type: "object", properties: { "spillway-ttl": ttl } } as const;

export const writeHeadersSchema = {
  type: "object",
  properties: {
    "spillway-ttl": ttl,
    "spillway-max-age": {
      type: "string",
      maxLength: 64,
      description:
        "The session ends after this time, even if it is in use, for example 8h. Default: as before, and for a new session `ttl.absolute` of the SessionTier. If that is not set, a longer TTL exceeds its default.",
    },
    "spillway-tags": {
      type: "string",
      description:
        "Tags of the session, for example `user:7, tenant:3`. At most 4. You can revoke all sessions with a tag. Default: as before.",
    },
    "if-match": {
      type: "string",
      description: "Writes only if the session still has this `ETag`. `*`: only if it exists.",
    },
    "if-none-match": {
      type: "string",
      enum: ["*"],
      description: "`*`: writes only if the session does not exist.",
    },
  },
} as const;

export const writeQuerySchema = {
  type: "object",
  additionalProperties: false,
  properties: {
    tag: {
      anyOf: [{ type: "string" }, { type: "array", items: { type: "string" } }],
      description:
        "Use this instead of `Spillway-Tags` if a tag has special characters: " +
        "`?tag=user%207&tag=a%2Cb`. An empty one means no tags.",
    },
  },
} as const;
