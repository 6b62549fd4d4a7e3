import { describe, expect, test } from "vitest";
import { parseReviewStatus } from "../../../../operator/controller/kubernetes-ports.ts";

describe("the status of a TokenReview", () => {
  test("is parsed into the user, the audiences and the extra fields", () => {
    const status = {
      authenticated: true,
      audiences: ["spillway.dev"],
      user: {
        username: "system:serviceaccount:shop:web",
        extra: { "authentication.kubernetes.io/pod-name": ["web-0"] },
      },
    };
    expect(parseReviewStatus({ status })).toEqual({
      authenticated: true,
      audiences: ["spillway.dev"],
      username: "system:serviceaccount:shop:web",
      extra: { "authentication.kubernetes.io/pod-name": ["web-0"] },
    });
  });

  test.each([undefined, null, 7, {}, { status: null }, { status: { authenticated: "true" } }])(
    "counts as not authenticated for the response %j",
    (answer) => {
      expect(parseReviewStatus(answer)).toMatchObject({ authenticated: false, username: "" });
    },
  );

  test("includes the error message", () => {
    const status = { authenticated: false, error: "expired" };
    expect(parseReviewStatus({ status }).error).toBe("expired");
  });
});
