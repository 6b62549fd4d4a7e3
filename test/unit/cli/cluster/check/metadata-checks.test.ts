import { describe, expect, test } from "vitest";
import {
  checkNamespaces,
  checkPodMetadata,
} from "../../../../../cli/cluster/check/metadata-checks.ts";
import { withFacts } from "../../message-facts.ts";

type Marks = Readonly<Record<string, string>>;

const pod = (labels: Marks, annotations: Marks = {}) => ({
  metadata: { name: "a", namespace: "shop", labels, annotations },
});

describe("the check of pod labels and annotations", () => {
  test("accepts known spillway.dev names and ignores foreign ones", () => {
    const known = pod(
      { "spillway.dev/inject": "true", app: "web" },
      { "spillway.dev/shm-size": "1Mi" },
    );
    expect(checkPodMetadata([known])).toMatchObject({ status: "ok" });
  });

  test("reports an unknown spillway.dev name and suggests the nearest one", () => {
    const wrong = pod({ "spillway.dev/x": "" }, { "spillway.dev/shm-sise": "1Mi" });
    expect(checkPodMetadata([wrong])).toMatchObject({
      status: "bad",
      text: expect.stringMatching(
        /^spillway\.dev\/x .*shop\/a.* did you mean spillway\.dev\/shm-size\? .*shop\/a/,
      ),
    });
  });

  test("reports an annotation that is set as a label, and an invalid value", () => {
    const wrong = pod({ "spillway.dev/shm-size": "1Mi", "spillway.dev/inject": "maybe" });
    expect(checkPodMetadata([wrong]).text).toMatch(
      /^spillway\.dev\/shm-size is not .*"maybe".* true or false/,
    );
  });

  test("reports at most ten findings", () => {
    const many = Array.from({ length: 12 }, () => pod({ "spillway.dev/x": "" }));
    expect(checkPodMetadata(many).text).toMatch(/; and 2 more\.$/);
  });
});

describe("the check of namespaces", () => {
  const namespace = (name: string, labels: Marks, annotations: Marks = {}) => ({
    metadata: { name, labels, annotations },
  });

  test("counts those that opted in", () => {
    const all = [namespace("shop", { "spillway.dev/inject": "true" }), namespace("bank", {})];
    expect(checkNamespaces(all, [])).toMatchObject({
      status: "ok",
      text: withFacts("1", "label"),
    });
  });

  test("reports an unknown value or name", () => {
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

  test("reports those that opted in but are not watched", () => {
    const all = ["shop", "bank"].map((name) => namespace(name, { "spillway.dev/inject": "true" }));
    expect(checkNamespaces(all, ["shop"])).toMatchObject({
      status: "bad",
      text: expect.stringMatching(/^bank .* watchNamespaces/),
    });
  });
});
