import { createHash } from "node:crypto";
import { create, toBinary } from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { describe, expect, test } from "vitest";
import {
  type ContractMap,
  slimContractMap,
} from "../../../../../operator/controller/cache/cluster-objects.ts";
import {
  ContractResolver,
  type ContractSources,
} from "../../../../../operator/controller/assign/contract-resolver.ts";
import { LaterError } from "../../../../../operator/controller/loops/rejections.ts";
import { DecodingTime } from "../../../../../operator/controller/quota/decoding-time.ts";
import {
  maxServedBytes,
  ServedSets,
} from "../../../../../operator/controller/quota/served-sets.ts";
import { ApiError } from "../../../../../operator/kubernetes/index.ts";
import type { ProtobufContract } from "../../../../../resources/index.ts";
import { FakeClock } from "../../../../support/fake-clock.ts";

const set = toBinary(
  FileDescriptorSetSchema,
  create(FileDescriptorSetSchema, {
    file: [
      {
        name: "images.proto",
        package: "images.v1",
        syntax: "proto3",
        messageType: [{ name: "Thumbnail" }, { name: "ThumbnailRequest" }],
      },
    ],
  }),
);
const base64 = Buffer.from(set).toString("base64");

function contract(change: Partial<ProtobufContract> = {}): ProtobufContract {
  return {
    request: "images.v1.ThumbnailRequest",
    response: "images.v1.Thumbnail",
    schema: { configMapRef: { name: "images", key: "images.binpb" } },
    ...change,
  };
}

function mapOf(binaryData: Readonly<Record<string, string>>, resourceVersion = "1"): ContractMap {
  return { metadata: { namespace: "shop", name: "images", resourceVersion }, binaryData };
}

interface Rig {
  readonly resolver: ContractResolver;
  readonly clock: FakeClock;
  readonly reads: string[];
  watched: ContractMap | undefined;
  stored: ContractMap | undefined;
  /** What stands in the resource. */
  inline: string;
}

function rig(): Rig {
  const clock = new FakeClock();
  const reads: string[] = [];
  const sources: ContractSources = {
    watched: () => it.watched && slimContractMap(it.watched).metadata.resourceVersion,
    read: ({ namespace, name }) => {
      reads.push(`${namespace}/${name}`);
      const stored = it.watched ?? it.stored;
      if (stored === undefined) return Promise.reject(new ApiError("NOT_FOUND", "none"));
      return Promise.resolve(stored);
    },
    readInline: ({ kind, namespace, name }) => {
      reads.push(`${kind} ${namespace}/${name}`);
      return Promise.resolve(it.inline);
    },
    nowMs: () => clock.nowMs(),
  };
  const it: Rig = {
    resolver: resolverOf(sources),
    clock,
    reads,
    watched: undefined,
    stored: undefined,
    inline: base64,
  };
  return it;
}

const { signal } = new AbortController();
/** Nothing is served yet. */
function resolverOf(sources: ConstructorParameters<typeof ContractResolver>[0]): ContractResolver {
  return new ContractResolver(sources, new DecodingTime(sources));
}

const look = { served: new ServedSets({ charge: () => {} }), signal };
const owner = { kind: "Demand", namespace: "shop", name: "thumbnails" };

/** As the cache keeps a contract whose descriptors stand in the resource. */
function inlineContract(descriptors: Uint8Array): ProtobufContract {
  const descriptorSet = createHash("sha256").update(descriptors).digest("hex");
  return contract({ schema: { descriptorSet } });
}

/** A set of this many bytes, another for each index. */
function setOfSize(sizeBytes: number, index: number): Uint8Array {
  const padding = new BinaryWriter()
    .tag(99, WireType.LengthDelimited)
    .bytes(new Uint8Array(sizeBytes - set.length - 6).fill(index, 0, 1).fill(index >> 8, 1, 2));
  return Buffer.concat([set, padding.finish()]);
}

/** 100 KB that would come to a gigabyte of full names. */
const bomb = create(FileDescriptorSetSchema, {
  file: [
    {
      name: "a",
      syntax: "proto3",
      package: "p".repeat(64_000),
      messageType: Array.from({ length: 9_000 }, (_, index) => ({ name: `M${index}` })),
    },
  ],
});

describe("a contract", () => {
  test("with a package name that would exhaust the operator's memory is refused", async () => {
    const descriptors = toBinary(FileDescriptorSetSchema, bomb);
    const it = rig();
    it.inline = Buffer.from(descriptors).toString("base64");
    const inline = inlineContract(descriptors);
    expect(await it.resolver.resolve(owner, inline, look)).toMatchObject({
      ok: false,
      problem: expect.stringContaining("a full name in it is longer than 512 characters"),
    });
    expect(it.resolver.cachedBytes).toBeLessThan(200_000);
  });

  test("in a watched ConfigMap is read once for each version", async () => {
    const it = rig();
    it.watched = mapOf({ "images.binpb": base64 });
    const found = await it.resolver.resolve(owner, contract(), look);
    expect(found).toMatchObject({ ok: true, recheckAfterMs: Number.POSITIVE_INFINITY });
    expect(found.ok && Buffer.from(found.descriptorSet.content).equals(set)).toBe(true);
    it.clock.advance(1_000_000);
    await it.resolver.resolve(owner, contract(), look);
    expect(it.reads).toHaveLength(1);
    it.watched = mapOf({}, "2");
    expect(await it.resolver.resolve(owner, contract(), look)).toMatchObject({ ok: false });
    it.watched = undefined;
    expect(await it.resolver.resolve(owner, contract(), look)).toMatchObject({
      problem: expect.stringMatching(/^There is no ConfigMap images/),
    });
  });

  test("in a changed ConfigMap is read once for all resources that use its keys", async () => {
    const it = rig();
    const keys = Array.from({ length: 100 }, (_, index) => `${String(index)}.binpb`);
    const data = Object.fromEntries(keys.map((key) => [key, base64]));
    for (const version of ["1", "2"]) {
      it.watched = mapOf(data, version);
      const found = await Promise.all(
        keys.map((key) => {
          const schema = { configMapRef: { name: "images", key } };
          return it.resolver.resolve(owner, contract({ schema }), look);
        }),
      );
      expect(found.every(({ ok }) => ok)).toBe(true);
    }
    expect(it.reads).toHaveLength(2);
  });

  test("in a watched ConfigMap is not stored in the watch cache", () => {
    const { metadata } = mapOf({});
    const large = { large: "x".repeat(1_000_000) };
    const annotations = { other: "x".repeat(200_000) };
    const map = { metadata: { ...metadata, annotations }, binaryData: large, data: large };
    expect(slimContractMap(map)).toEqual({ metadata });
  });

  test("whose bytes are text is read from data, where kubectl puts them", async () => {
    const it = rig();
    const text = new TextDecoder("utf-8", { fatal: true }).decode(set);
    const map = { metadata: { namespace: "shop", name: "images" }, data: { "images.binpb": text } };
    it.stored = map;
    const found = await it.resolver.resolve(owner, contract(), look);
    expect(found.ok && Buffer.from(found.descriptorSet.content).equals(set)).toBe(true);
  });

  test("in any other ConfigMap is read once, and again after five minutes", async () => {
    const it = rig();
    it.stored = mapOf({ "images.binpb": base64 });
    expect(await it.resolver.resolve(owner, contract(), look)).toMatchObject({
      ok: true,
      recheckAfterMs: 300_000,
    });
    it.clock.advance(299_999);
    await it.resolver.resolve(owner, contract(), look);
    expect(it.reads).toEqual(["shop/images"]);
    it.clock.advance(1);
    await it.resolver.resolve(owner, contract(), look);
    expect(it.reads).toHaveLength(2);
  });

  test("in a missing ConfigMap is refused, and is looked up again after 30 s", async () => {
    const it = rig();
    const found = await it.resolver.resolve(owner, contract(), look);
    expect(found).toMatchObject({
      ok: false,
      problem: expect.stringMatching(/^There is no ConfigMap images/),
      recheckAfterMs: 30_000,
    });
  });

  test("is seen at once when its ConfigMap gets the label", async () => {
    const it = rig();
    await it.resolver.resolve(owner, contract(), look);
    it.watched = mapOf({ "images.binpb": base64 });
    expect(await it.resolver.resolve(owner, contract(), look)).toMatchObject({ ok: true });
  });

  test("in the resource itself needs no ConfigMap, and is read once", async () => {
    const it = rig();
    for (let times = 0; times < 2; times++) {
      const found = await it.resolver.resolve(owner, inlineContract(set), look);
      expect(found.ok && Buffer.from(found.descriptorSet.content).equals(set)).toBe(true);
    }
    expect(it.reads).toEqual(["Demand shop/thumbnails"]);
  });

  test.each([
    [{ "image.binpb": base64 }, {}, "has no key images.binpb (there is image.binpb)"],
    [{ "images.binpb": "AAAA" }, {}, "is not an encoded FileDescriptorSet"],
    [
      { "images.binpb": Buffer.alloc(256 * 1024 + 1).toString("base64") },
      {},
      "has 262145 bytes of descriptors (allowed: 262144)",
    ],
    [
      { "images.binpb": base64 },
      { response: "images.v1.Thumbnails" },
      "does not have the message images.v1.Thumbnails. Write images.v1.Thumbnail.",
    ],
  ])("that is invalid is refused with an explanation: %#", async (data, change, words) => {
    const it = rig();
    it.watched = mapOf(data);
    const found = await it.resolver.resolve(owner, contract(change), look);
    expect(found.ok ? "" : found.problem).toContain(words);
  });

  test("that cannot be fetched causes an error, not a refusal", async () => {
    const clock = new FakeClock();
    const resolver = resolverOf({
      watched: () => undefined,
      read: () => Promise.reject(new ApiError("UNREACHABLE", "gone")),
      readInline: () => Promise.reject(new ApiError("UNREACHABLE", "gone")),
      nowMs: () => clock.nowMs(),
    });
    await expect(resolver.resolve(owner, contract(), look)).rejects.toThrow("gone");
  });

  test("is cached without the other keys of its ConfigMap, and not if it is too large", async () => {
    const it = rig();
    const large = Buffer.alloc(600_000).toString("base64");
    it.stored = mapOf({ "images.binpb": base64, large });
    await it.resolver.resolve(owner, contract(), look);
    const schema = { configMapRef: { name: "images", key: "large" } };
    const refused = await it.resolver.resolve(owner, contract({ schema }), look);
    expect(refused).toMatchObject({ ok: false, problem: expect.stringContaining("600000 bytes") });
    expect(it.resolver.cachedBytes).toBeLessThan(10_000);
  });

  test("of one version of a ConfigMap is decoded once", async () => {
    const it = rig();
    it.watched = mapOf({ "images.binpb": base64 });
    const first = await it.resolver.resolve(owner, contract(), look);
    const second = await it.resolver.resolve(owner, contract(), look);
    expect(first.ok && second.ok && first.descriptorSet === second.descriptorSet).toBe(true);
  });

  test("that changes repeatedly does not grow the cache without limit", async () => {
    const it = rig();
    for (let index = 0; index < 100; index += 1) {
      const descriptors = setOfSize(200_000, index);
      it.inline = Buffer.from(descriptors).toString("base64");
      await it.resolver.resolve(owner, inlineContract(descriptors), look);
    }
    expect(it.resolver.cachedBytes).toBeLessThan(5 * 2 ** 20);
  });

  test("that is served is not read again, however many there are", async () => {
    const it = rig();
    const served = new ServedSets({ charge: () => {} });
    const contracts = Array.from({ length: 300 }, (_, index) => setOfSize(200_000, index));
    const resolveAll = async (): Promise<string[]> => {
      const problems: string[] = [];
      for (const descriptors of contracts) {
        it.inline = Buffer.from(descriptors).toString("base64");
        const found = await it.resolver.resolve(owner, inlineContract(descriptors), {
          served,
          signal,
        });
        if (found.ok) served.add("shop", found.descriptorSet);
        else problems.push(found.problem);
      }
      return problems;
    };
    const refused = await resolveAll();
    expect(refused).toHaveLength(300 - Math.floor(maxServedBytes / 200_000));
    expect(refused[0]).toContain("This contract is too large");
    expect(it.reads).toHaveLength(300);
    expect(await resolveAll()).toEqual(refused);
    expect(it.reads).toHaveLength(300);
  });

  test("cannot be poisoned in the cache by another namespace", async () => {
    const it = rig();
    it.inline = Buffer.from("junk").toString("base64");
    const evil = { ...owner, namespace: "evil" };
    await expect(it.resolver.resolve(evil, inlineContract(set), look)).rejects.toThrow("changed");
    it.inline = base64;
    expect(await it.resolver.resolve(owner, inlineContract(set), look)).toMatchObject({ ok: true });
  });
});

test("200 Demands that name a missing key of a 60,000-key ConfigMap are refused quickly", async () => {
  const it = rig();
  const names = Array.from({ length: 60_000 }, (_, index) => [`k${String(index)}`, ""]);
  let listings = 0;
  const ownKeys = (data: object) => {
    listings += 1;
    return Reflect.ownKeys(data);
  };
  it.watched = mapOf(new Proxy<Record<string, string>>(Object.fromEntries(names), { ownKeys }));
  for (let index = 0; index < 200; index++) {
    const schema = { configMapRef: { name: "images", key: `x${String(index)}` } };
    expect(await it.resolver.resolve(owner, contract({ schema }), look)).toMatchObject({
      ok: false,
    });
  }
  expect(listings).toBe(1);
});

test("a namespace that keeps changing expensive contracts gets a tenth of the operator's time", async () => {
  // Each look at the clock is 25 ms later than the one before: so long it takes to decode a set.
  let nowMs = 0;
  let text = base64;
  const sources: ContractSources = {
    watched: () => undefined,
    read: () => Promise.reject(new ApiError("NOT_FOUND", "none")),
    readInline: () => Promise.resolve(text),
    nowMs: () => (nowMs += 25),
  };
  const resolver = resolverOf(sources);
  const change = async (namespace: string, index: number): Promise<string> => {
    const changed = setOfSize(1_000, index);
    text = Buffer.from(changed).toString("base64");
    const asked = resolver.resolve({ ...owner, namespace }, inlineContract(changed), look);
    return asked.then(
      () => "ok",
      (error: unknown) => (error instanceof LaterError ? "later" : "another error"),
    );
  };
  const outcomes: string[] = [];
  for (let index = 0; index < 400; index += 1) outcomes.push(await change("shop", index));
  expect(new Set(outcomes)).toEqual(new Set(["ok", "later"]));
  expect(outcomes.slice(0, 100)).toEqual(Array.from({ length: 100 }, () => "ok"));
  expect(await change("accounts", 500), "of another namespace").toBe("ok");
  nowMs += 60_000;
  expect(await change("shop", 501)).toBe("ok");
});

test("a schedule is checked against the contract, and again when its descriptors change", () => {
  const { resolver } = rig();
  const schedule = { name: "nightly", cron: "@daily", timeZone: "UTC", request: "{}" };
  const problemOf = (change: object, content = set, identity = {}) =>
    resolver.validateSchedules(
      "shop",
      { contract: contract(), schedules: [schedule, { ...schedule, ...change }], identity },
      { hash: String(content.length), content },
    )?.problem;
  expect(problemOf({ timeZone: "Mars" })).toMatch(/^spec\.schedules\[1\]\.timeZone is "Mars"/);
  expect(problemOf({ request: '{"size": 1}' })).toMatch(/^spec\.schedules\[1\]\.request .*size/);
  const identity = {};
  expect(problemOf({}, set, identity)).toBeUndefined();
  expect(problemOf({}, new Uint8Array(), identity)).toBeDefined();
});
