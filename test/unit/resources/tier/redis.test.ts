import { expect, test } from "vitest";
import { sidecarResource } from "../../../../resources/index.ts";
import { sessionTierSpec } from "../../../../resources/tier/session-tier.ts";
import { noAbsoluteTimeoutMs, readTierSettings } from "../../../../resources/settings/index.ts";
import { tierManifest } from "../../../support/manifests.ts";

/** The settings that a sidecar reads from a manifest with these fields. */
function settingsOf(fields: object) {
  const spec = sessionTierSpec.parse({ front: tierManifest().spec.front, relief: {}, ...fields });
  const message = sidecarResource({ kind: "SessionTier", spec }, { name: "web" });
  const read = readTierSettings(JSON.parse(message.spec));
  return read.ok ? read.value : expect.unreachable(read.problem);
}

test("with `redis`, entries are larger and fewer, and sessions have no absolute timeout", () => {
  expect(settingsOf({})).toMatchObject({
    table: { entryCount: 10_000, entrySizeBytes: 1_024 },
    ttl: { absoluteMs: 86_400_000 },
  });
  expect(settingsOf({ redis: {} })).toMatchObject({
    table: { entryCount: 1_000, entrySizeBytes: 16_384 },
    ttl: { idleMs: 1_800_000, absoluteMs: noAbsoluteTimeoutMs },
    redis: { port: 6_379, tags: [] },
  });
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
