import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { feedOf } from "../../../../../../sidecar/sessions/api/http/events-route.ts";

test("a client whose backlog was full gets one `missed`, and then events again", async () => {
  const written: string[] = [];
  const read = Promise.withResolvers<void>();
  let isFull = true;
  const feed = feedOf({
    tryPush: ({ render }) => !isFull && written.push(render().event) > 0,
    pushWhenRead: ({ render }) => read.promise.then(() => written.push(render().event) > 0),
  });
  for (const handle of ["a", "b"]) feed({ kind: "delete", handle });
  isFull = false;
  read.resolve();
  await setImmediate();
  feed({ kind: "arrive", handle: "c" });
  expect(written).toEqual(["missed", "arrive"]);
});
