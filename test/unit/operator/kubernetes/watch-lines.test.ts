import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { ApiError, type WatchEvent } from "../../../../operator/kubernetes/index.ts";
import { maxLineBytes, WatchLines } from "../../../../operator/kubernetes/watch-lines.ts";
import { type Widget, widgets } from "../../../component/operator/runtime-rig.ts";

function reader() {
  const events: WatchEvent<Widget>[] = [];
  const lines = new WatchLines<Widget>(widgets, (event) => events.push(event));
  return { events, push: (text: string) => lines.push(Buffer.from(text)) };
}

function added(name: string): string {
  return `${JSON.stringify({ type: "ADDED", object: { metadata: { name } } })}\n`;
}

function thrown(text: string): unknown {
  try {
    reader().push(text);
  } catch (error) {
    return error;
  }
  return undefined;
}

describe("the lines of a watch stream", () => {
  it("give the same events however the bytes are split", async () => {
    const text = Buffer.from(["ä", "b", "日本"].map(added).join(""));
    await fc.assert(
      fc.property(fc.array(fc.nat(text.length)), (cuts) => {
        const events: WatchEvent<Widget>[] = [];
        const lines = new WatchLines<Widget>(widgets, (event) => events.push(event));
        const places = [0, ...cuts.toSorted((a, b) => a - b), text.length];
        // One buffer for all pieces, as a network stack may do.
        const reused = Buffer.alloc(text.length);
        for (const [at, from] of places.entries()) {
          const to = places[at + 1] ?? from;
          text.copy(reused, 0, from, to);
          lines.push(reused.subarray(0, to - from));
        }
        const names = events.map(
          (event) => event.type === "upserted" && event.object.metadata.name,
        );
        expect(names).toEqual(["ä", "b", "日本"]);
      }),
    );
  });

  it("are parsed as changes, removals and bookmarks", () => {
    const { events, push } = reader();
    push(added("a").replace("ADDED", "MODIFIED"));
    push(added("a").replace("ADDED", "DELETED"));
    const metadata = { resourceVersion: "7", annotations: { "k8s.io/initial-events-end": "true" } };
    push(`${JSON.stringify({ type: "BOOKMARK", object: { metadata } })}\n\n`);
    expect(events).toEqual([
      { type: "upserted", object: { metadata: { name: "a" } } },
      { type: "removed", object: { metadata: { name: "a" } } },
      { type: "bookmark", resourceVersion: "7", initialEventsEnd: true },
    ]);
  });

  it("throw an ERROR event as an ApiError with its code and retry delay", () => {
    const object = {
      code: 410,
      reason: "Expired",
      message: "too old",
      details: { retryAfterSeconds: 3 },
    };
    const error = thrown(`${JSON.stringify({ type: "ERROR", object })}\n`);
    expect(error).toBeInstanceOf(ApiError);
    expect(error).toMatchObject({ code: "GONE", status: 410, retryAfterMs: 3_000 });
    expect(thrown('{"type":"ERROR"}\n')).toMatchObject({ code: "SERVER_ERROR" });
  });

  it.each([
    "nonsense\n",
    "7\n",
    '{"type":"ADDED"}\n',
    '{"type":"ADDED","object":{"metadata":{}}}\n',
    '{"type":"DELETED","object":[]}\n',
    '{"type":"BOOKMARK","object":{"metadata":{}}}\n',
    '{"type":"OTHER","object":{"metadata":{"name":"a"}}}\n',
  ])("are refused if they are malformed: %j", (text) => {
    expect(thrown(text)).toMatchObject({ code: "MALFORMED_ANSWER" });
  });

  it("may be long enough for the largest object that etcd accepts", () => {
    const { events, push } = reader();
    const line = added("a").replace('"a"', `"a","annotations":{"a":"${"<".repeat(1_572_864)}"}`);
    push(line.replaceAll("<", "\\u003c").slice(0, -1));
    push("\n");
    expect(events).toMatchObject([{ type: "upserted", object: { metadata: { name: "a" } } }]);
  });

  it("are skipped if they are too long, without losing other lines", () => {
    const { events, push } = reader();
    push(added("before"));
    const piece = "A".repeat(maxLineBytes / 4);
    for (let at = 0; at < 9; at++) push(piece);
    push(`${piece}\n${added("after")}`);
    expect(events).toMatchObject([
      { object: { metadata: { name: "before" } } },
      { type: "tooLong" },
      { object: { metadata: { name: "after" } } },
    ]);
  });
});
