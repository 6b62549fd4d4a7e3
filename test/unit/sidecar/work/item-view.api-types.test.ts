/**
 * The API has its own form of what the work engines speak of, since it may not import them; the
 * node hands values of one to the other as they are. Checked by the compiler: nothing here can fail
 * when it runs, `tsc` fails when one form is changed without the other.
 */
import { describe, expectTypeOf, test } from "vitest";
import type { ProblemCode, Refusal } from "../../../../sidecar/http/refusal.ts";
import type {
  AddOptions,
  ApplicationErrorView,
  ItemState as ApiItemState,
  Settlement,
  OutcomeView,
  PulledItem,
} from "../../../../sidecar/work/work-service.ts";
import type {
  AddItemOptions,
  ApplicationErrorInfo,
  ItemState,
  Outcome,
  PulledWork,
  SystemCode,
  WorkRefusal,
  WorkRefusalCode,
  LeaseAction,
} from "../../../../sidecar/work/engine/index.ts";

describe("the API's types", () => {
  // Equal, not only assignable to each other: a field that may be absent could be in one alone.
  test("equal the engines' for states, settlements, options, errors and items", () => {
    expectTypeOf<ApiItemState>().toEqualTypeOf<ItemState>();
    expectTypeOf<Settlement>().toEqualTypeOf<LeaseAction>();
    expectTypeOf<AddOptions>().toEqualTypeOf<AddItemOptions>();
    expectTypeOf<ApplicationErrorView>().toEqualTypeOf<ApplicationErrorInfo>();
    expectTypeOf<PulledItem>().toEqualTypeOf<PulledWork>();
  });

  test("match the engines' for outcomes, but leave system codes open", () => {
    type Opened<T> = T extends { readonly system: { readonly code: SystemCode } }
      ? Omit<T, "system"> & { readonly system: { readonly code: string; readonly message: string } }
      : T;
    expectTypeOf<Outcome>().toExtend<OutcomeView>();
    expectTypeOf<OutcomeView>().toExtend<Opened<Outcome>>();
    expectTypeOf<Outcome["kind"]>().toEqualTypeOf<OutcomeView["kind"]>();
  });

  test("match the engines' for refusals, but add codes and a field path", () => {
    expectTypeOf<WorkRefusalCode>().toExtend<ProblemCode>();
    expectTypeOf<Omit<WorkRefusal, "code">>().toEqualTypeOf<Omit<Refusal, "code" | "fieldPath">>();
  });
});

describe("drift between the API's and the engines' types", () => {
  test("is detected for a missing option or settlement, and an extra state or field", () => {
    expectTypeOf<AddOptions>().not.toEqualTypeOf<Omit<AddItemOptions, "submitter">>();
    expectTypeOf<ApiItemState>().not.toEqualTypeOf<ItemState | "parked">();
    expectTypeOf<Settlement>().not.toEqualTypeOf<
      Exclude<LeaseAction, { readonly kind: "release" }>
    >();
    expectTypeOf<PulledItem>().not.toEqualTypeOf<PulledWork & { readonly more?: string }>();
  });
});
