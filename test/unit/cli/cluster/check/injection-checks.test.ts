import { describe, expect, test } from "vitest";
import { mutatingWebhook } from "../../../../../operator/injection/index.ts";
import {
  checkMode,
  checkWebhook,
  parseInjectionConfig,
  effectiveMode,
} from "../../../../../cli/cluster/check/injection-checks.ts";
import type { InstalledWebhook } from "../../../../../cli/cluster/resources.ts";
import { withFacts } from "../../message-facts.ts";

const config = (data: Record<string, string>) => ({ metadata: { name: "x" }, data });

describe("the injection mode", () => {
  test("is the configured one, or else is detected from the installed objects", () => {
    const said = parseInjectionConfig(
      config({ injection: "webhook", watchNamespaces: "shop,bank" }),
    );
    expect(said).toEqual({ mode: "webhook", watchNamespaces: ["shop", "bank"] });
    expect(effectiveMode(said, false)).toBe("webhook");
    const silent = parseInjectionConfig(config({ injection: "magic", watchNamespaces: "" }));
    expect(silent).toEqual({ mode: undefined, watchNamespaces: [] });
    expect(effectiveMode(silent, true)).toBe("webhook");
    expect(effectiveMode(parseInjectionConfig(undefined), false)).toBeUndefined();
  });

  test("passes the check when the installed objects fit it", () => {
    expect(checkMode("webhook", true).status).toBe("ok");
    expect(checkMode("none", false).status).toBe("ok");
  });

  test("fails the check if it is unknown, or if it is none and a webhook is left", () => {
    expect(checkMode(undefined, false).status).toBe("bad");
    expect(checkMode("none", true)).toMatchObject({
      status: "bad",
      text: expect.stringContaining("MutatingWebhookConfiguration inject.spillway.dev"),
    });
  });
});

describe("the check of the webhook", () => {
  const pem = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  const expected = mutatingWebhook({ operatorNamespace: "sys" });

  function installed(bundle: string | undefined, more: object = {}): InstalledWebhook {
    const webhooks = structuredClone(expected["webhooks"]) as InstalledWebhook["webhooks"];
    const caBundle = bundle === undefined ? undefined : Buffer.from(bundle).toString("base64");
    return {
      metadata: { name: "inject.spillway.dev" },
      webhooks: (webhooks ?? []).map((it) => ({
        ...it,
        ...more,
        clientConfig: { ...it.clientConfig, ...(caBundle === undefined ? {} : { caBundle }) },
      })),
    };
  }

  test("passes for this version's webhook with the sidecars' CAs", () => {
    expect(checkWebhook(expected, installed(pem), pem)).toEqual({
      status: "ok",
      subject: "inject.spillway.dev",
      text: withFacts("installed", "this version"),
    });
    expect(checkWebhook(expected, installed(pem), undefined).status).toBe("ok");
  });

  test.each([
    [
      "that is not there",
      undefined,
      /^is not installed, so pods that need a sidecar are refused\. Apply/,
    ],
    ["that is changed", installed(pem, { failurePolicy: "Ignore" }), /^belongs to another version/],
    ["without CAs", installed(undefined), /^has no caBundle/],
    ["with other CAs", installed(`${pem}${pem}`), /^trusts another certificate authority than/],
  ])("fails for a webhook %s", (_, found, text) => {
    const line = checkWebhook(expected, found, pem);
    expect(line).toMatchObject({ status: "bad", text: expect.stringMatching(text) });
  });

  test("names the namespace if the webhook belongs to an operator elsewhere", () => {
    const asked = mutatingWebhook({ operatorNamespace: "elsewhere" });
    expect(checkWebhook(asked, installed(pem), pem)).toMatchObject({
      status: "bad",
      text: expect.stringMatching(/in sys, not in elsewhere\..* --operator-namespace/),
    });
  });
});
