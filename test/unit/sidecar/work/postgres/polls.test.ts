import { expect, test } from "vitest";
import { Polls } from "../../../../../sidecar/work/postgres/polls.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

/** The Demands 1 and 2 are polled every 100 ms, and 3 every second. */
function newPolls(withWork: (time: FakeTime) => Promise<number[]>) {
  const time = new FakeTime();
  const [asked, ended]: [string[], number[]] = [[], []];
  const query = async (_: string, [ids]: [string]) => {
    asked.push(ids);
    return [{ ids: await withWork(time) }];
  };
  const polls = new Polls({ query, time: { clock: time, timers: time } } as never);
  for (const id of [3, 1, 2]) void polls.wait(id, id < 3 ? 100 : 1_000).then(() => ended.push(id));
  return { time, polls, asked, ended };
}

test("Demands share a poll, which ends for those with work, and for all after 30 s", async () => {
  const { time, asked, ended } = newPolls(async () => [2]);
  await time.elapse(1_000);
  expect([asked, ended]).toEqual([["{1,2}", ...Array(8).fill("{1}"), "{3,1}"], [2]]);
  await time.elapse(29_000);
  expect(ended).toEqual([2, 3, 1]);
});

test("a failed poll ends for all that it has asked about", async () => {
  const { time, ended } = newPolls(() => Promise.reject(new Error("away")));
  await time.elapse(100);
  expect(ended).toEqual([1, 2]);
});

test("a slow poll is followed by a rest, and none follows the close", async () => {
  const slowly = (time: FakeTime) => new Promise<[]>((end) => void time.after(210, () => end([])));
  const { time, polls, asked } = newPolls(slowly);
  await time.elapse(1_200);
  polls.close();
  await time.elapse(5_000);
  expect(asked).toHaveLength(2);
});
