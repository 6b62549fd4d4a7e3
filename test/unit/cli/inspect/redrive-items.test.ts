import { describe, expect, test } from "vitest";
import {
  type OpsResult,
  type OpsRequest,
  type SidecarEndpoint,
  redriveItems,
} from "../../../../cli/inspect/index.ts";
import { withFacts } from "../../../support/message-facts.ts";

const request = { demand: "thumbs", code: undefined, olderThan: undefined, limit: 100 };

function place(name: string, answer: OpsResult, calls: OpsRequest[] = []): SidecarEndpoint {
  return {
    name,
    nodeId: name,
    request: async (call) => {
      calls.push(call);
      return answer;
    },
  };
}

function answered(redriven: number, left: number): OpsResult {
  return { ok: true, status: 200, body: { redriven, left } };
}

const silent: OpsResult = { ok: false, reason: "nobody there" };
const elsewhere: OpsResult = {
  ok: true,
  status: 404,
  body: { code: "UNKNOWN_DEMAND", detail: "This pod has no demand thumbs." },
};

describe("redrive", () => {
  test("reports items with newer requests as skipped, and not as a full queue", async () => {
    const response: OpsResult = {
      ok: true,
      status: 200,
      body: { redriven: 0, left: 0, skipped: 3 },
    };
    const answer = await redriveItems([place("web-0", response)], request);
    expect(answer).toMatchObject({
      body: { skipped: 3 },
      text: withFacts("3 skipped"),
      good: true,
    });
  });

  test("continues from queue to queue with the remaining limit", async () => {
    const calls: OpsRequest[] = [];
    const of = [
      place("web-0", answered(60, 0), calls),
      place("worker-0", elsewhere),
      place("web-1", answered(40, 5), calls),
      place("web-2", answered(0, 7), calls),
    ];
    const answer = await redriveItems(of, { ...request, code: "BAD", olderThan: "1h" });
    expect(answer).toEqual({
      body: { redriven: 100, left: 12, problems: [] },
      text: withFacts("100", "thumbs", "12 left"),
      good: true,
    });
    expect(calls[0]).toMatchObject({ method: "POST", path: "/v1/demands/thumbs/redrive" });
    expect(calls.map(({ body }) => JSON.parse(body ?? "") as unknown)).toEqual(
      [100, 40, 0].map((limit) => ({ code: "BAD", olderThan: "1h", limit })),
    );
  });

  test("reports a full queue, and fails if nothing was redriven", async () => {
    const full = await redriveItems([place("web-0", answered(0, 5))], request);
    expect(full).toMatchObject({ good: false, text: expect.stringContaining("The queue is full") });
    const partly = await redriveItems([place("web-0", answered(3, 5))], request);
    expect(partly).toMatchObject({ good: true, text: expect.stringContaining("is full") });
  });

  test("succeeds if there are no dead items, and if it only counts them", async () => {
    expect((await redriveItems([place("a", answered(0, 0))], request)).good).toBe(true);
    const counted = await redriveItems([place("a", answered(0, 9))], { ...request, limit: 0 });
    expect(counted).toMatchObject({ good: true, body: { left: 9 } });
  });

  test("names each queue whose request failed", async () => {
    const draining = { code: "DRAINING", detail: "The Demand thumbs is ending." };
    const of = [
      place("web-0", answered(1, 0)),
      place("web-1", silent),
      place("web-2", { ok: true, status: 503, body: draining }),
    ];
    expect(await redriveItems(of, request)).toMatchObject({
      good: false,
      body: { problems: ["web-1: nobody there", "web-2: DRAINING: The Demand thumbs is ending."] },
    });
  });

  test.each([
    [[place("a", elsewhere)], "UNKNOWN_DEMAND"],
    [[place("a", elsewhere), place("b", silent)], "NOTHING_ANSWERS"],
    [
      [place("a", { ok: true, status: 400, body: { code: "INVALID_ARGUMENT", detail: "No." } })],
      "INPUT_REFUSED",
    ],
  ])("fails if no queue accepts the request: %#", async (of, code) => {
    await expect(redriveItems(of, request)).rejects.toMatchObject({ code });
  });

  test("refuses a ticket in place of a Demand", async () => {
    const asked = redriveItems([place("a", silent)], { ...request, demand: "ChNwcm9k" });
    await expect(asked).rejects.toMatchObject({ code: "UNKNOWN_DEMAND" });
  });
});

test("splits more than 1,000 items into several calls, and redrives no item twice", async () => {
  const dead = Array.from({ length: 2_300 }, (_, id) => id);
  const redriven: number[] = [];
  const diesAtOnce: SidecarEndpoint = {
    name: "web-0",
    nodeId: "web-0",
    request: async ({ body = "" }) => {
      const { limit } = JSON.parse(body) as { limit: number };
      expect(limit).toBeLessThanOrEqual(1_000);
      const oldest = dead.splice(0, limit);
      const left = dead.length;
      redriven.push(...oldest);
      dead.push(...oldest);
      return answered(oldest.length, left);
    },
  };
  const { body } = await redriveItems([diesAtOnce], { ...request, limit: 5_000 });
  expect(body).toEqual({ redriven: 2_300, left: 0, problems: [] });
  expect([redriven.length, new Set(redriven).size]).toEqual([2_300, 2_300]);
});
