import { describe, expect, test, vi } from "vitest";
import { limitedJobsSchema } from "../../../../../../proto/gen/json-schemas.ts";
import { limitNames } from "../../../../../../sidecar/work/jobs/tenants/limiter.ts";
import { apiFixture, type ApiFixture } from "../../../api-fixture.ts";

/** Adds a job and completes it. @returns its id. */
async function finish({ node }: ApiFixture): Promise<string> {
  const id = await node.add();
  await node.settleNext({ kind: "complete", result: Uint8Array.of(0x10, 5) });
  return id;
}

describe("a lookup", () => {
  test("sends a result as base64 if its contract is gone", async () => {
    const fixture = await apiFixture();
    const id = await finish(fixture);
    vi.spyOn(fixture.node.work, "contractOf").mockReturnValue(undefined);
    expect((await fixture.app.inject(`/v1/jobs/${id}`)).json().outcome).toEqual({
      run: 1,
      resultProtobuf: "EAU=",
    });
  });
});

describe("demands", () => {
  test("are listed in pages and shown one by one", async () => {
    const { app } = await apiFixture();
    expect((await app.inject("/v1/demands?limit=1")).json()).toMatchObject({
      demands: [{ name: "pictures", request: "pictures.Job", counts: { ready: 0 } }],
    });
    expect((await app.inject("/v1/demands?cursor=pictures")).json()).toEqual({ demands: [] });
    expect((await app.inject("/v1/demands/pictures")).json()).toMatchObject({ maxProviders: 10 });
    expect((await app.inject("/v1/demands/other")).json()).toMatchObject({
      code: "UNKNOWN_DEMAND",
    });
  });

  test("have no counts while the primary of a replicated queue does not respond", async () => {
    const { app, node } = await apiFixture();
    const replication = { role: "forwarder", term: 1, primary: "web-0" } as const;
    vi.spyOn(node.work, "describe").mockImplementation(async (own) => ({ ...own, replication }));
    const [listed] = (await app.inject("/v1/demands")).json().demands;
    expect(listed).toMatchObject({ name: "pictures", replication });
    expect(listed).not.toHaveProperty("counts");
    expect((await app.inject("/v1/demands/pictures")).json()).toEqual(listed);
  });

  test.each(["limit=0", "limit=1001", "limit=x", "cursor=", "page=2", `cursor=${"x".repeat(257)}`])(
    "refuse the query ?%.20s, or ignore it if it is empty",
    async (query) => {
      const { app } = await apiFixture();
      const answer = await app.inject(`/v1/demands?${query}`);
      expect(answer.statusCode).toBe(query === "cursor=" ? 200 : 400);
    },
  );
});

interface JobsAnswer {
  readonly jobs: readonly { readonly id: string; readonly state: string }[];
  readonly next?: string;
}

describe("jobs of a demand", () => {
  const jobs = "/v1/demands/pictures/jobs";

  async function listed({ app }: ApiFixture, query: string): Promise<JobsAnswer> {
    return (await app.inject(`${jobs}${query}`)).json<JobsAnswer>();
  }

  test("are listed in pages, oldest first, without gaps or duplicates", async () => {
    const fixture = await apiFixture();
    const added: string[] = [];
    for (let n = 0; n < 5; n++) added.push(await fixture.node.add());
    const ids: string[] = [];
    let query = "?limit=2";
    for (let pages = 0; pages < 3; pages++) {
      const page = await listed(fixture, query);
      ids.push(...page.jobs.map(({ id }) => id));
      query = `?limit=2&cursor=${page.next ?? ""}`;
    }
    expect(ids).toEqual(added);
    expect(await listed(fixture, "?limit=5")).not.toHaveProperty("next");
  });

  test("of one state are listed with their outcomes", async () => {
    const fixture = await apiFixture();
    const done = await finish(fixture);
    const ready = await fixture.node.add();
    expect(await listed(fixture, "?state=done")).toMatchObject({
      jobs: [{ id: done, state: "done", outcome: { run: 1, result: { width: 5 } } }],
    });
    expect((await listed(fixture, "?state=ready")).jobs).toMatchObject([{ id: ready }]);
    expect(await listed(fixture, "?state=dead")).toEqual({ jobs: [] });
  });

  test("get a shorter page if small results expand to long JSON", async () => {
    const fixture = await apiFixture();
    for (let n = 0; n < 3; n++) await finish(fixture);
    const contract = fixture.node.work.contractOf("demand", "pictures");
    if (contract === undefined) throw new Error("the Demand has no contract");
    const value = Buffer.from(`"${"x".repeat(9 * 1024 * 1024)}"`);
    const decoded = vi
      .spyOn(contract.response, "decodeToJson")
      .mockReturnValue({ ok: true, value });
    const { jobs: shown, next } = await listed(fixture, "");
    decoded.mockRestore();
    expect([shown.length, next]).toEqual([2, "2"]);
  });

  test.each([
    ["/v1/demands/other/jobs", 404, "UNKNOWN_DEMAND"],
    [`${jobs}?state=gone`, 400, "INVALID_ARGUMENT"],
    [`${jobs}?limit=1001`, 400, "INVALID_ARGUMENT"],
    [`${jobs}?cursor=t9`, 400, "INVALID_ARGUMENT"],
    [`${jobs}?colour=red`, 400, "INVALID_ARGUMENT"],
  ])("at %s are refused as a problem", async (url, status, code) => {
    const { app } = await apiFixture();
    expect((await app.inject(url)).json()).toMatchObject({ status, code });
  });
});

test("the schema of a Demand names every limit that can stop its jobs", () => {
  expect(limitedJobsSchema).toHaveProperty("properties.by.items.enum", limitNames);
});
