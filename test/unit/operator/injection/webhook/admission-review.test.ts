import * as fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  parseReview,
  encodeReviewResponse,
} from "../../../../../operator/injection/webhook/admission-review.ts";
import { podReview } from "../../../../component/operator/injection/webhook/webhook-rig.ts";

const bytesOf = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));
const { uid } = podReview().request;

describe("an admission request", () => {
  test("to create a pod yields its namespace and the unchanged pod", () => {
    const review = podReview();
    expect(parseReview(bytesOf(review))).toEqual({
      type: "pod",
      uid,
      podRequest: { namespace: "shop", pod: review.request.object },
    });
  });

  test.each([
    ["an update", { operation: "UPDATE" }],
    ["a subresource", { subResource: "binding" }],
    ["another kind", { kind: { group: "apps", version: "v1", kind: "Deployment" } }],
    ["another version", { kind: { group: "", version: "v2", kind: "Pod" } }],
    ["no object", { object: null }],
    ["no namespace", { namespace: undefined }],
  ])("for %s is not treated as a pod creation", (_, over) => {
    expect(parseReview(bytesOf(podReview(over)))).toEqual({ type: "other", uid });
  });

  test.each([
    ["text", Buffer.from("hello")],
    ["a list", bytesOf([1])],
    ["null", bytesOf(null)],
    ["another version", bytesOf({ ...podReview(), apiVersion: "admission.k8s.io/v1beta1" })],
    ["another kind", bytesOf({ ...podReview(), kind: "Review" })],
    ["no request", bytesOf({ ...podReview(), request: undefined })],
    ["no uid", bytesOf(podReview({ uid: undefined }))],
    ["an endless uid", bytesOf(podReview({ uid: "x".repeat(129) }))],
  ])("is reported as malformed, with a reason: %s", (_, body) => {
    const read = parseReview(body);
    expect(read).toMatchObject({ type: "malformed", message: expect.stringMatching(/^it /) });
  });

  test("with a million small values is refused without parsing", () => {
    const review = JSON.stringify(podReview({}, { spec: "PAD" }));
    const body = Buffer.from(review.replace('"PAD"', `[${"{},".repeat(1_300_000)}{}]`));
    const parse = vi.spyOn(JSON, "parse");
    onTestFinished(() => parse.mockRestore());
    const sentence: unknown = expect.stringMatching(/^it has \d+ values, but at most/);
    expect(parseReview(body)).toEqual({ type: "malformed", message: sentence });
    // Parsing would take ten times as long, and 80 MB.
    expect(parse).not.toHaveBeenCalled();
  });

  test("with 100,000 annotations is refused without parsing", () => {
    const annotations = Object.fromEntries(Array.from({ length: 100_000 }, (_, at) => [at, ""]));
    expect(parseReview(bytesOf(podReview({}, { metadata: { annotations } })))).toEqual({
      type: "malformed",
      message: expect.stringMatching(/^it has 100000 members in one object/),
    });
  });

  test("for the largest pod that the API server accepts is parsed", () => {
    const env = Array.from({ length: 40_000 }, (_, index) => ({ name: `A_${index}`, value: "b" }));
    const pod = { spec: { containers: [{ name: "a", image: "b", env }] } };
    expect(parseReview(bytesOf(podReview({}, pod)))).toMatchObject({ type: "pod" });
  });

  test("of arbitrary bytes never makes the parser throw", async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), (body) => {
        expect(parseReview(body).type).toBe("malformed");
      }),
    );
    await fc.assert(
      fc.property(fc.dictionary(fc.constantFrom("uid", "kind", "object"), fc.jsonValue()), (it) => {
        expect(["pod", "other", "malformed"]).toContain(parseReview(bytesOf(podReview(it))).type);
      }),
    );
  });
});

describe("an admission response", () => {
  test("carries the patch as base64-encoded JSON Patch", () => {
    const patch = [{ op: "add", path: "/metadata/labels", value: { a: "ü" } }];
    const { response } = JSON.parse(encodeReviewResponse(uid, { type: "allowed", patch }));
    expect(response).toMatchObject({ uid, allowed: true, patchType: "JSONPatch" });
    expect(JSON.parse(Buffer.from(response.patch, "base64").toString())).toEqual(patch);
  });

  test("without a change has no patch at all", () => {
    expect(JSON.parse(encodeReviewResponse(uid, { type: "allowed", patch: [] }))).toEqual({
      apiVersion: "admission.k8s.io/v1",
      kind: "AdmissionReview",
      response: { uid, allowed: true },
    });
  });

  test("to a refused pod carries the message, truncated to 2,000 characters", () => {
    const answer = (message: string) =>
      JSON.parse(encodeReviewResponse(uid, { type: "refused", message })).response;
    expect(answer("no trust bundle yet")).toEqual({
      uid,
      allowed: false,
      status: { code: 403, reason: "Forbidden", message: "no trust bundle yet" },
    });
    expect(answer("x".repeat(5_000)).status.message).toHaveLength(2_000);
  });
});
