import { type StringValue, StringValueSchema as Text } from "@bufbuild/protobuf/wkt";
import { expect, expectTypeOf, test } from "vitest";
import { resolveProgramContract } from "../../../../../clients/typescript/work/contract-options.ts";
import {
  Capability,
  Demand,
  SdkError,
  type Ticket,
} from "../../../../../clients/typescript/index.ts";

test("a JSON contract gives its name to a Demand that has none", () => {
  expect(new Demand({ json: "WelcomeMail.v2" }).name).toBe("welcome-mail-v2");
});

test.each([
  [{}, /either json/],
  [{ request: Text }, /either json/],
  [{ json: "a", request: Text, response: Text }, /either json/],
  [{ json: "welcome mail" }, /"welcome mail"/],
  [{ json: true }, /is true/],
])("options without exactly one valid contract are refused (%#)", (options, message) => {
  expect(() => resolveProgramContract(options as never)).toThrow(message);
});

test.each([
  ["a Demand without schemas", Demand, [{ desiredProviders: 3 }], /request:.*json:/],
  ["a Demand without options", Demand, [], /request:.*json:/],
  ["a Demand with null as options", Demand, [null], /request:.*json:/],
  ["a Capability with only a function", Capability, [async () => 1], /request:.*json:/],
  ["a Capability without arguments", Capability, [], /request:.*json:/],
  ["a Capability without a function", Capability, [{ json: "mail" }], /function/],
])("%s is refused with a hint about what to add", (_case, type, args, advice) => {
  const construct = (): unknown => Reflect.construct(type, args);
  expect(construct).toThrow(SdkError);
  expect(construct).toThrow(expect.objectContaining({ code: "INVALID_OPTION" }));
  expect(construct).toThrow(advice);
});

interface Mail {
  readonly to: string;
}

// The compiler checks this function. Nothing calls it.
export function typesFollowTheContract(): void {
  const mails = new Demand<Mail, number>({ json: "mail" });
  expectTypeOf(mails.addWorkItem({ to: "ann" })).toEqualTypeOf<Ticket<number>>();
  // @ts-expect-error A field is missing.
  mails.addWorkItem({});
  expectTypeOf(new Demand({ json: "mail" }).addWorkItem(7)).toEqualTypeOf<Ticket<unknown>>();
  const texts = new Demand({ request: Text, response: Text });
  expectTypeOf(texts.addWorkItem({})).toEqualTypeOf<Ticket<StringValue>>();
  void new Capability({ json: "mail" }, ({ to }: Mail) => to);
  // @ts-expect-error The result is not a number.
  void new Capability<Mail, number>({ json: "mail" }, ({ to }) => to);
  // @ts-expect-error The request is not a Mail.
  void new Capability({ request: Text, response: Text }, ({ to }: Mail) => ({ value: to }));
  // @ts-expect-error Two contracts.
  void new Demand({ json: "mail", request: Text, response: Text });
}
