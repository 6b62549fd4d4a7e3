import { expect, test } from "vitest";
import { refusal } from "../../../../../operator/control/refusal.ts";
import { StreamWriter } from "../../../../../operator/control/server/stream-writer.ts";
import { RefusalCode } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";

test("the end of a stream is reported immediately and once, even if its sidecar stops reading", async () => {
  let endings = 0;
  const line = new StreamWriter(() => (endings += 1));
  const replaced = refusal(RefusalCode.REPLACED, "a newer stream came");
  const messages = line.messages(() => ({ case: "refusal", value: replaced }));
  await messages.next();
  expect(endings).toBe(0);
  line.end(replaced);
  line.close();
  expect(endings).toBe(1);
  expect(await messages.next()).toEqual({ done: true, value: replaced });
});
