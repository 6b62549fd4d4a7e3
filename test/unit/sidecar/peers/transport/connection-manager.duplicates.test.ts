import * as fc from "fast-check";
import { expect, test } from "vitest";
import { resolveDuplicate } from "../../../../../sidecar/peers/transport/connection-manager.ts";

test("of two duplicate connections the newer incarnation wins, in any order and direction", async () => {
  await fc.assert(
    fc.property(fc.boolean(), fc.boolean(), fc.boolean(), (first, second, candidateIsNewer) => {
      const result = resolveDuplicate(
        { localId: "a", peerId: "b" },
        { incarnation: candidateIsNewer ? 1 : 2, dialled: first },
        { incarnation: candidateIsNewer ? 2 : 1, dialled: second },
      );
      expect(result.code).toBe("SUPERSEDED");
      expect(result.loser).toBe(candidateIsNewer ? "existing" : "candidate");
    }),
  );
});

test("if both nodes dial, both keep the connection from the lower node id, in either order", async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(fc.string(), { minLength: 2, maxLength: 2 }), ([x, y]) => {
      const names = [x ?? "", y ?? ""];
      const lower = names[0] !== undefined && names[1] !== undefined && names[0] < names[1];
      for (const [localId, peerId] of [names, names.toReversed()] as [string, string][]) {
        for (const existingIsOwn of [true, false]) {
          const result = resolveDuplicate(
            { localId, peerId },
            { incarnation: 1, dialled: existingIsOwn },
            { incarnation: 1, dialled: !existingIsOwn },
          );
          expect(result.code).toBe("DUPLICATE_SESSION");
          const winnerIsOwn = existingIsOwn === (result.loser === "candidate");
          expect(winnerIsOwn ? localId : peerId).toBe(lower ? names[0] : names[1]);
        }
      }
    }),
  );
});
