import { describe, expect, test } from "vitest";
import { checkNamespaces, checkPodMetadata } from "../../../../cli/cluster/metadata-checks.ts";
import { withFacts } from "../../../support/message-facts.ts";

type Marks = Readonly<Record<string, string>>;

const pod = (labels: Marks, annotations: Marks = {}) => ({
  metadata: { name: "a", namespace: "shop", labels, annotations },
});

describe("labels and annotations of pods", () => {
  test("that are ours are known, others are none of ours", () => {
    const known = pod(
      { "spillway.dev/inject": "true", app: "web" },
      { "spillway.dev/shm-size": "1Mi" },
    );
    expect(checkPodMetadata([known])).toMatchObject({ status: "ok" });
  });

  test("that look like ours are told with the nearest name", () => {
    const wrong = pod({ "spillway.dev/x": "" }, { "spillway.dev/shm-sise": "1Mi" });
    expect(checkPodMetadata([wrong])).toMatchObject({
      status: "bad",
      text: expect.stringMatching(
        /^spillway\.dev\/x .*shop\/a.* did you mean spillway\.dev\/shm-size\? .*shop\/a/,
      ),
    });
  });

  test("are told where a label stands for an annotation, and where a value means nothing", () => {
    const wrong = pod({ "spillway.dev/shm-size": "1Mi", "spillway.dev/inject": "maybe" });
    expect(checkPodMetadata([wrong]).text).toMatch(
      /^spillway\.dev\/shm-size is not .*"maybe".* true or false/,
    );
  });

  test("are told ten at most", () => {
    const many = Array.from({ length: 12 }, () => pod({ "spillway.dev/x": "" }));
    expect(checkPodMetadata(many).text).toMatch(/; and 2 more\.$/);
  });
});

describe("namespaces", () => {
  const namespace = (name: string, labels: Marks, annotations: Marks = {}) => ({
    metadata: { name, labels, annotations },
  });

  test("that opted in are counted", () => {
    const all = [namespace("shop", { "spillway.dev/inject": "true" }), namespace("bank", {})];
    expect(checkNamespaces(all, [])).toMatchObject({
      status: "ok",
      text: withFacts("1", "label"),
    });
  });

  test("with a value or a name that is not known are told", () => {
    const all = [
      namespace("shop", { "spillway.dev/inject": "True" }),
      namespace("bank", { "spillway.dev/injekt": "true" }),
      namespace("bakery", {}, { "spillway.dev/inject": "true" }),
    ];
    expect(checkNamespaces(all, [])).toMatchObject({
      status: "bad",
      text: expect.stringMatching(
        /"True" \(on shop\).* did you mean \S+\/inject\? \(on bank\).* annotation \(on bakery\)/,
      ),
    });
  });

  test("that opted in and are not watched are told", () => {
    const all = ["shop", "bank"].map((name) => namespace(name, { "spillway.dev/inject": "true" }));
    expect(checkNamespaces(all, ["shop"])).toMatchObject({
      status: "bad",
      text: expect.stringMatching(/^bank .* watchNamespaces/),
    });
  });
});
