import { expect, test } from "vitest";
import { check, schemas } from "../../../resources/index.ts";
import { withoutNulls } from "../../../resources/check.ts";
import { demandManifest } from "../../support/manifests.ts";

test("a null field gets its defaults, as it does on the API server", () => {
  const manifest = demandManifest((it) => Object.assign(it.spec, { queue: null, paused: null }));
  const checked = check(schemas.Demand, manifest);
  expect(checked.ok && checked.value.spec).toMatchObject({
    queue: { maxJobs: 100_000 },
    paused: false,
  });
});

test("a required field that is null is reported as missing", () => {
  const checked = check(
    schemas.Demand,
    demandManifest((it) => (it.spec.selector = null)),
  );
  expect(!checked.ok && checked.refusals.map(({ problem }) => problem)).toEqual(["is missing"]);
});

test("a null in an unknown field or a list entry is retained, so that it is refused", () => {
  const { document } = schemas.Demand;
  const spec = { colour: null, selector: { matchExpressions: [null, { values: null }] } };
  expect(withoutNulls({ spec }, document)).toEqual({
    spec: { colour: null, selector: { matchExpressions: [null, {}] } },
  });
});

test("a null map entry is removed", () => {
  const { document } = schemas.Demand;
  const spec = { selector: { matchLabels: { app: "web", tier: null } } };
  expect(withoutNulls({ spec }, document)).toEqual({
    spec: { selector: { matchLabels: { app: "web" } } },
  });
});

test("a null in apps.yaml is refused, because API server rules do not apply to it", () => {
  const apps = [{ name: "web", labels: { app: "web" }, command: ["node"], env: null }];
  expect(check(schemas.apps, { apps }).ok).toBe(false);
});
