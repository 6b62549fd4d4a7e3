import { describe, expect, test } from "vitest";
import {
  injectedPod,
  type Json,
  metadataPolicies,
  refusalsOf,
} from "../../../../../operator/injection/index.ts";
import { metadataRules } from "../../../../../operator/injection/rules/rules.ts";
import { settingRules } from "../../../../../operator/injection/rules/setting-rules.ts";
import { podSpecRules } from "../../../../../operator/injection/rules/pod-spec-rules.ts";
import {
  badSettings,
  markRefusals,
  settingRefusals,
  shapeRefusals,
} from "../../../../cluster/injection-refusals.ts";
import { injectionSettings as settings, plainPod } from "../injection-settings.ts";

describe("a pod is refused with the policy's message, or with a suggested name", () => {
  test.each([...markRefusals, ...shapeRefusals, ...settingRefusals])("$name", (row) => {
    expect(refusalsOf(row.pod, settings)).toEqual([row.withSuggestion ?? row.says]);
  });

  test.each(badSettings)("$name", ({ data, says }) => {
    expect(refusalsOf(plainPod(), data)).toEqual([says]);
  });
});

describe("no pod is refused", () => {
  const optedOut = { labels: { "spillway.dev/inject": "false" } };

  test("for its spec if it opted out", () => {
    for (const { pod } of shapeRefusals) {
      expect(refusalsOf({ ...(pod as object), metadata: optedOut }, settings)).toEqual([]);
    }
    expect(refusalsOf(plainPod({}, optedOut), {})).toEqual([]);
  });

  test("for missing settings if it already has its sidecar", () => {
    expect(refusalsOf(injectedPod(plainPod(), settings), {})).toEqual([]);
  });

  test("for labels and annotations outside spillway.dev/", () => {
    const marks = { "spillway.devil/x": "1", "example.com/spillway.dev": "2", "spillway.dev": "3" };
    expect(refusalsOf(plainPod({}, { labels: marks, annotations: marks }), settings)).toEqual([]);
  });
});

describe("a pod that a controller created", () => {
  const owned = (metadata: object): Json =>
    plainPod({}, { ...metadata, ownerReferences: [{ name: "web", controller: true }] });
  const optedOut = { labels: { "spillway.dev/inject": "false" } };

  test("is not refused for an unknown spillway.dev name", () => {
    const annotations = { "spillway.dev/newer": "1" };
    expect(refusalsOf(owned({ annotations }), settings)).toEqual([]);
    expect(refusalsOf(owned({ annotations, ...optedOut }), settings)).toEqual([]);
  });

  test("is refused for an invalid value that configures its sidecar", () => {
    const annotations = { "spillway.dev/shm-size": "64 MB" };
    expect(refusalsOf(owned({ annotations }), settings)).toHaveLength(1);
    expect(refusalsOf(owned({ annotations, ...optedOut }), settings)).toEqual([]);
  });
});

test("every rule is in the table of refused pods", () => {
  const rows = [...markRefusals, ...shapeRefusals, ...settingRefusals].map(({ says }) => says);
  const all = [...rows, ...badSettings.map(({ says }) => says)];
  for (const { name, message } of [...metadataRules, ...podSpecRules, ...settingRules]) {
    const [before = ""] = message.problem.split("{}");
    const isTold = all.some((says) => says.startsWith(before));
    expect(isTold, name).toBe(true);
  }
});

test("each refusal message has one placeholder, and its remedy appears in the policies", () => {
  const text = JSON.stringify(metadataPolicies({ operatorNamespace: "spillway-system" }));
  for (const { message } of [...metadataRules, ...podSpecRules]) {
    expect(message.problem.split("{}")).toHaveLength(2);
    expect(text).toContain(JSON.stringify(message.remedy).slice(1, -1));
  }
});
