import { create } from "@bufbuild/protobuf";
import { expect, it } from "vitest";
import {
  AcknowledgedResourceSchema,
  Applied,
  type ResourceVersion,
  ResourceVersionSchema,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { TierState } from "../../../../../sidecar/sessions/service/tier-state.ts";
import { acknowledgeWithTiers } from "../../../../../sidecar/control/protocol/provisioner.ts";
import { tierState } from "../node-status.ts";

const resourceOf = (uid: string): ResourceVersion =>
  create(ResourceVersionSchema, { uid, generation: 2n });

/** A Demand and the SessionTier `carts`, taken over. @returns what is told of each, by uid. */
function told(
  tiers: readonly TierState[],
  applied: Applied = Applied.ACTIVE,
): Record<string, unknown> {
  const demand = resourceOf("d");
  const tier = resourceOf("t");
  const acknowledged = acknowledgeWithTiers(
    {
      acknowledged: [
        create(AcknowledgedResourceSchema, { resource: demand, applied: Applied.ACTIVE }),
        create(AcknowledgedResourceSchema, { resource: tier, applied, message: "its own" }),
      ],
      appliedResources: [
        { kind: "Demand", name: "carts", resource: demand },
        { kind: "SessionTier", name: "carts", resource: tier },
      ],
    },
    tiers,
  );
  return Object.fromEntries(
    acknowledged.map((it) => [it.resource?.uid, [it.applied, it.message]] as const),
  );
}

it("a tier is not acknowledged until its table is created, but other resources are", () => {
  expect(Object.keys(told([]))).toEqual(["d"]);
  expect(told([tierState()])).toMatchObject({ t: [Applied.ACTIVE, "its own"] });
});

it.each([
  ["VOLUME_TOO_SMALL", Applied.VOLUME_TOO_SMALL],
  ["RESTART_NEEDED", Applied.RESTART_NEEDED],
  ["REFUSED", Applied.REFUSED],
] as const)(
  "a table that is refused with %s is acknowledged with that code and the reason",
  (code, applied) => {
    const refused = { code, message: "80 MiB are needed, 56 MiB are free" };
    expect(told([tierState({ refused })])).toEqual({
      d: [Applied.ACTIVE, ""],
      t: [applied, refused.message],
    });
  },
);

it("a tier whose spec was refused is acknowledged with the reason, even without a table", () => {
  expect(told([], Applied.REFUSED)).toMatchObject({ t: [Applied.REFUSED, "its own"] });
});
