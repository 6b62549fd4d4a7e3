import { describe, expect, test } from "vitest";
import {
  type Review,
  TokenReviewer,
} from "../../../../../operator/control/identity/token-reviewer.ts";
import type { TokenReviewStatus } from "../../../../../operator/control/ports.ts";
import { RefusalCode } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { silentLogger } from "../../../../../runtime/index.ts";
import { reviewedAs, testPod, tokenOf } from "../control-rig.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

const epochMs = 1_800_000_000_000;
const pod = testPod();

/** Of a pod that stands where the others do not. */
const address = "10.0.0.1";

function reviewerOf(answer: (token: string) => TokenReviewStatus) {
  const time = new FakeTime(0);
  const asked: string[] = [];
  const results: string[] = [];
  const podAddresses = new Map<string, readonly string[]>();
  const reviewer = new TokenReviewer({
    reviews: {
      review: async (token, audience) => {
        expect(audience).toBe("spillway.dev");
        asked.push(token);
        return answer(token);
      },
    },
    addressesOf: (podUid) => podAddresses.get(podUid) ?? [],
    clock: time,
    wallClock: { nowEpochMs: () => epochMs + time.nowMs() },
    timers: time,
    log: silentLogger,
    onReviewed: (result) => results.push(result),
  });
  const review = (token: string, from = address) => reviewer.review({ token, address: from });
  return { time, asked, results, podAddresses, reviewer, review };
}

/** Of that many pods, each with a token and an address of its own. */
function sidecars(count: number): readonly (readonly [token: string, address: string])[] {
  return Array.from({ length: count }, (_, index) => [
    tokenOf(testPod(`p-${index.toString()}`), epochMs + 60_000),
    `10.1.0.${index.toString()}`,
  ]);
}

/** What a pod could have been given, and nobody issued. */
const forged = (index: number): string => tokenOf(testPod(`f-${index}`), epochMs + 60_000);

const refused = { authenticated: false, audiences: [], username: "", extra: {} };

test("a token's review is cached until the token expires", async () => {
  const { time, asked, review } = reviewerOf(() => reviewedAs(pod));
  const token = tokenOf(pod, epochMs + 60_000);
  expect(await review(token)).toMatchObject({ ok: true, expiresInMs: 60_000 });
  await time.elapse(59_000);
  expect(await review(token)).toMatchObject({ ok: true, expiresInMs: 1_000 });
  expect(asked).toHaveLength(1);
  await time.elapse(1_000);
  await review(token);
  expect(asked).toHaveLength(2);
});

test("concurrent requests with one token share one review", async () => {
  const { asked, review } = reviewerOf(() => reviewedAs(pod));
  const token = tokenOf(pod, epochMs + 60_000);
  await Promise.all(Array.from({ length: 20 }, () => review(token)));
  expect(asked).toHaveLength(1);
});

test("of a thousand requests with one forged token, four wait for its review", async () => {
  const { results, review } = reviewerOf(() => refused);
  const token = forged(0);
  await Promise.all(Array.from({ length: 1_000 }, () => review(token)));
  expect(results.filter((it) => it !== "limited")).toHaveLength(4);
});

test("each token is counted once, by the result of its review", async () => {
  let isUp = false;
  const { time, results, review } = reviewerOf((token) => {
    if (!isUp) throw new Error("away");
    return token === bad ? refused : reviewedAs(pod);
  });
  const token = tokenOf(pod, epochMs + 60_000);
  const bad = forged(0);
  await review(token);
  isUp = true;
  await review(token);
  await review(token);
  await review(bad);
  await review("no token");
  await review("x".repeat(16_385));
  expect(results).toEqual(["unavailable", "accepted", "remembered", ...Array(3).fill("refused")]);
  results.length = 0;
  const answers = sidecars(400).map((shown) => review(...shown));
  await time.elapse(6_000);
  await Promise.all(answers);
  expect(results).toHaveLength(400);
  expect(results.filter((it) => it === "limited").length).toBeGreaterThan(90);
});

test("a refusal is cached for 10 s and does not contain the token", async () => {
  const { time, asked, review } = reviewerOf(() => refused);
  const token = forged(0);
  const first = await review(token);
  expect(first).toMatchObject({ ok: false, refusal: { code: RefusalCode.TOKEN_REFUSED } });
  for (const part of token.split(".")) expect(JSON.stringify(first)).not.toContain(`${part}.`);
  await time.elapse(9_999);
  await review(token);
  expect(asked).toHaveLength(1);
  await time.elapse(1);
  await review(token);
  expect(asked).toHaveLength(2);
});

test("a token longer than 16 KiB is refused without a review", async () => {
  const { asked, review } = reviewerOf(() => reviewedAs(pod));
  // The last part is the signature.
  const longest = tokenOf(pod, epochMs + 60_000).padEnd(16_384, "x");
  expect(await review(`${longest}x`)).toMatchObject({
    ok: false,
    refusal: { code: RefusalCode.TOKEN_REFUSED },
  });
  expect(asked).toEqual([]);
  expect(await review(longest)).toMatchObject({ ok: true });
});

test("reviews have a burst of 50, then 50 a second; a wait above 4 s is refused", async () => {
  const { time, asked, review } = reviewerOf(() => reviewedAs(pod));
  const answers = sidecars(400).map((shown) => review(...shown));
  await time.elapse(0);
  expect(asked).toHaveLength(50);
  await time.elapse(1_000);
  expect(asked).toHaveLength(100);
  await time.elapse(3_000);
  expect(asked).toHaveLength(250);
  const limited = (await Promise.all(answers)).filter((it) => !it.ok);
  expect(limited).toHaveLength(150);
  expect(limited[0]).toMatchObject({
    refusal: { code: RefusalCode.REVIEW_LIMIT, retryAfter: { nanos: 20_000_000 } },
  });
});

test("an unreachable API server gives REVIEW_UNAVAILABLE, which is not cached", async () => {
  let isUp = false;
  const { review } = reviewerOf(() => {
    if (!isUp) throw new Error("ECONNREFUSED 10.0.0.1");
    return reviewedAs(pod);
  });
  const token = tokenOf(pod, epochMs + 60_000);
  const down = await review(token);
  expect(down).toMatchObject({ refusal: { code: RefusalCode.REVIEW_UNAVAILABLE } });
  expect(down.ok ? "" : down.refusal.message).not.toContain("10.0.0.1");
  isUp = true;
  expect(await review(token)).toMatchObject({ ok: true });
});

test("only the tokens of a deleted pod are removed from the cache", async () => {
  const other = testPod("other");
  const a = tokenOf(pod, epochMs + 60_000);
  const b = tokenOf(other, epochMs + 60_000);
  const { asked, review, reviewer } = reviewerOf((token) => reviewedAs(token === a ? pod : other));
  await review(a);
  await review(b);
  reviewer.forget(pod.uid);
  await review(a);
  await review(b);
  expect(asked).toEqual([a, b, a]);
});

test("a token that looks expired but passes the review is valid for one second", async () => {
  const { review } = reviewerOf(() => reviewedAs(pod));
  expect(await review(tokenOf(pod, epochMs - 5_000))).toMatchObject({ expiresInMs: 1_000 });
});

describe("forged tokens", () => {
  /** What is said of 40 sidecars, one each 25 ms, while 2 junk tokens come in each ms. */
  async function attacked(junk: (index: number) => readonly [token: string, address: string]) {
    const good = new Map(sidecars(40));
    const rig = reviewerOf((token) => (good.has(token) ? reviewedAs(pod) : refused));
    const { time, review } = rig;
    const answers: Promise<Review>[] = [];
    const shown = [...good];
    for (let ms = 0; ms < 1_000; ms++) {
      for (const index of [2 * ms, 2 * ms + 1]) void review(...junk(index));
      const next = ms % 25 === 0 ? shown.pop() : undefined;
      if (next !== undefined) answers.push(review(...next));
      await time.elapse(1);
    }
    await time.elapse(6_000);
    return { ...rig, accepted: (await Promise.all(answers)).filter(({ ok }) => ok).length };
  }

  test("that are malformed cause no review, from any number of addresses", async () => {
    const { asked, accepted } = await attacked((index) => [`junk-${index}`, `10.2.0.${index}`]);
    expect(accepted).toBe(40);
    expect(asked).toHaveLength(40);
  });

  test("that look like a pod's use up only the rate limit of their own address", async () => {
    const { asked, accepted } = await attacked((index) => [forged(index), "10.2.0.1"]);
    expect(accepted).toBe(40);
    // 20 at once and 10 a second, in one second and the 5 s that are waited for.
    expect(asked.length).toBeLessThanOrEqual(40 + 20 + 60);
  });

  test.each([
    ["many addresses", "::ffff:10.1.0.1", (index: number) => `10.2.0.${index % 100}`],
    ["the same IPv6 /64", "fd00::1", () => "fd00::2"],
  ])(
    "from %s do not lock out a pod that connects from its own address",
    async (_, own, addressOf) => {
      const { review, time, podAddresses } = reviewerOf(() => reviewedAs(pod));
      podAddresses.set(pod.uid, ["10.1.0.1", "fd00::1"]);
      // They name that pod too.
      const junk = Array.from({ length: 1_000 }, (_, at) =>
        review(tokenOf(pod, epochMs + 1e6 + at * 1_000), addressOf(at)),
      );
      const answer = review(tokenOf(pod, epochMs + 60_000), own);
      await time.elapse(5_000);
      expect(await junk.at(-1)).toMatchObject({ refusal: { code: RefusalCode.REVIEW_LIMIT } });
      expect(await answer).toMatchObject({ ok: true });
    },
  );

  test("for a known pod get priority only a few times", async () => {
    const { review, time, asked, podAddresses } = reviewerOf(() => refused);
    podAddresses.set(pod.uid, [address]);
    for (let at = 0; at < 1_000; at += 1) void review(tokenOf(pod, epochMs + 1e6 + at * 1_000));
    await time.elapse(5_000);
    expect(asked.length).toBeLessThan(80);
  });

  test("only delay a valid token from the same address", async () => {
    const { review, time } = reviewerOf(() => reviewedAs(pod));
    const answers = Array.from({ length: 80 }, (_, index) => review(forged(index)));
    const late = await review(tokenOf(pod, epochMs + 60_000));
    expect(late).toMatchObject({ refusal: { code: RefusalCode.REVIEW_LIMIT } });
    await time.elapse(5_000);
    expect((await Promise.all(answers)).filter(({ ok }) => ok)).toHaveLength(70);
    const again = review(tokenOf(pod, epochMs + 60_000));
    await time.elapse(1_000);
    expect(await again).toMatchObject({ ok: true });
  });
});
