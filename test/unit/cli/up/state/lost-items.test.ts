import { expect, test } from "vitest";
import { type LostItems, withLoss } from "../../../../../cli/up/state/lost-items.ts";

const time = "2030-01-01T10:00:00Z";
const ofAuthority: LostItems = { demand: "mails", incarnation: 1, cause: "PairEnded", time };
const ofFile: LostItems = { demand: "mails", incarnation: 1, items: 3, time };

const recorded = (...losses: LostItems[]) => losses.reduce(withLoss, []);

test("the crash of a lone primary is one loss, with its number if that is known", () => {
  expect(recorded(ofAuthority, ofFile)).toEqual([{ ...ofAuthority, items: 3 }]);
  expect(recorded(ofFile, ofAuthority)).toEqual([{ ...ofAuthority, items: 3 }]);
  expect(recorded(ofAuthority)).toEqual([ofAuthority]);
});

test("a second crash at once, and the loss of another Demand, are losses of their own", () => {
  const later = { ...ofAuthority, incarnation: 2 };
  expect(recorded(ofFile, later, { ...ofAuthority, demand: "bills" })).toHaveLength(3);
});
