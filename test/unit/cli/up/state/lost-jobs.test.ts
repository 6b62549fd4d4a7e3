import { expect, test } from "vitest";
import { type LostJobs, withLoss } from "../../../../../cli/up/state/lost-jobs.ts";

const time = "2030-01-01T10:00:00Z";
const ofAuthority: LostJobs = { demand: "mails", incarnation: 1, cause: "PairEnded", time };
const ofFile: LostJobs = { demand: "mails", incarnation: 1, jobs: 3, time };

const recorded = (...losses: LostJobs[]) => losses.reduce(withLoss, []);

test("the crash of a lone primary is one loss, with its number if that is known", () => {
  expect(recorded(ofAuthority, ofFile)).toEqual([{ ...ofAuthority, jobs: 3 }]);
  expect(recorded(ofFile, ofAuthority)).toEqual([{ ...ofAuthority, jobs: 3 }]);
  expect(recorded(ofAuthority)).toEqual([ofAuthority]);
});

test("a second crash at once, and the loss of another Demand, are losses of their own", () => {
  const later = { ...ofAuthority, incarnation: 2 };
  expect(recorded(ofFile, later, { ...ofAuthority, demand: "bills" })).toHaveLength(3);
});
