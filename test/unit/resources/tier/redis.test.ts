import { expect, test } from "vitest";
import { sidecarResource } from "../../../../resources/index.ts";
import { sessionTierSpec } from "../../../../resources/tier/session-tier.ts";
import { readSettings, sessionTierSettings } from "../../../../resources/settings/index.ts";
import { lifetimeOf, noAbsoluteTimeoutMs } from "../../../../runtime/pure/session-lifetime.ts";
import { tierManifest } from "../../../support/manifests.ts";

const readTierSettings = (spec: unknown) => readSettings(sessionTierSettings, spec, "manifest");

/** The settings that a sidecar reads from a manifest with these fields. */
function settingsOf(fields: object) {
  const spec = sessionTierSpec.parse({ front: tierManifest().spec.front, relief: {}, ...fields });
  const message = sidecarResource({ kind: "SessionTier", spec }, { name: "web" });
  const read = readTierSettings(JSON.parse(message.spec));
  return read.ok ? read.value : expect.unreachable(read.problem);
}

test("with `redis`, entries are larger and fewer", () => {
  expect(settingsOf({})).toMatchObject({
    table: { entryCount: 10_000, entrySizeBytes: 1_024 },
  });
  expect(settingsOf({ redis: {} })).toMatchObject({
    table: { entryCount: 1_000, entrySizeBytes: 16_384 },
    redis: { port: 6_379, tags: [] },
  });
});

const [minuteMs, hourMs] = [60_000, 3_600_000];

test.each([
  [{}, { ttlMs: 30 * minuteMs, maxAgeMs: 24 * hourMs, maxAgeYields: true }],
  [{ ttl: { idle: "48h" } }, { ttlMs: 48 * hourMs, maxAgeMs: 48 * hourMs, maxAgeYields: true }],
  [
    { ttl: { absolute: "24h" } },
    { ttlMs: 30 * minuteMs, maxAgeMs: 24 * hourMs, maxAgeYields: false },
  ],
  [{ redis: {} }, { ttlMs: 30 * minuteMs, maxAgeMs: noAbsoluteTimeoutMs, hasPersistentKeys: true }],
  [
    { redis: {}, ttl: { idle: "30m" } },
    { ttlMs: 30 * minuteMs, maxAgeMs: noAbsoluteTimeoutMs, hasPersistentKeys: false },
  ],
])("a sidecar tells a timeout that %j sets from the same default", (fields, lifetime) => {
  expect(lifetimeOf(settingsOf(fields))).toEqual(lifetime);
});

test("explicit values override the `redis` defaults, even if they equal the usual defaults", () => {
  const stated = {
    table: { entryCount: 10_000, entrySizeBytes: 1_024 },
    redis: { port: 0, tags: ["$.user", '$["warden.user.user.key"][0][0]', "sessionAttr:user"] },
  };
  expect(settingsOf({ ...stated, ttl: { absolute: "24h" } })).toMatchObject({
    ...stated,
    ttl: { absoluteMs: 86_400_000 },
  });
});

test("a sidecar refuses tags that no manifest could have", () => {
  const problems = [["a", "b", "c", "d", "e"], "user", ["$"], [null]].map((tags) => {
    const read = readTierSettings({ redis: { tags } });
    return read.ok || read.problem.split(" ")[0];
  });
  expect(problems).toEqual(["redis.tags", "redis.tags", "redis.tags[0]", "redis.tags[0]"]);
});
