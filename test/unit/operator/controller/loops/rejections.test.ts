import { expect, test } from "vitest";
import { ErrorLog } from "../../../../../operator/controller/error-log.ts";
import {
  isTerminal,
  rejectedRetryMs,
  withSlowRetry,
} from "../../../../../operator/controller/loops/rejections.ts";
import { ApiError, type ApiErrorCode } from "../../../../../operator/kubernetes/index.ts";
import { runtimeRig } from "../../../../component/operator/runtime-rig.ts";

const context = { signal: new AbortController().signal };

function rig(code: ApiErrorCode) {
  const { dependencies, lines } = runtimeRig();
  const fail = () => Promise.reject(new ApiError(code, "no"));
  const errorLog = new ErrorLog(dependencies);
  return { reconcile: withSlowRetry(fail, { kind: "demand", errorLog }), lines };
}

test.each(["FORBIDDEN", "INVALID", "BAD_REQUEST", "REFUSED"] as const)(
  "after %s a key is requeued in a minute, and one line is logged for all keys",
  async (code) => {
    const { reconcile, lines } = rig(code);
    expect(await reconcile("shop/a", context)).toEqual({ requeueAfterMs: rejectedRetryMs });
    expect(await reconcile("shop/b", context)).toEqual({ requeueAfterMs: rejectedRetryMs });
    expect(lines).toHaveLength(1);
  },
);

test.each(["SERVER_ERROR", "UNREACHABLE", "CONFLICT", "TIMEOUT", "WRITE_REFUSED"] as const)(
  "%s is rethrown as an ordinary failure",
  async (code) => {
    const { reconcile } = rig(code);
    await expect(reconcile("shop/a", context)).rejects.toThrow("no");
  },
);

test("only INVALID and BAD_REQUEST are terminal errors", () => {
  const codes = ["INVALID", "BAD_REQUEST", "FORBIDDEN", "REFUSED", "SERVER_ERROR"] as const;
  expect(codes.filter((code) => isTerminal(new ApiError(code, "no")))).toEqual([
    "INVALID",
    "BAD_REQUEST",
  ]);
  expect(isTerminal(new Error("INVALID"))).toBe(false);
});
