import { expect, test, vi } from "vitest";
import { Browser, startExpress } from "../../../../conformance/session-apps.ts";
import { sharedTier } from "../tier-sidecar.ts";

test("a new visitor can sign in while reads and deletes of sessions are unavailable", async () => {
  const { service, sessions } = await sharedTier();
  const away = { ok: false, refusal: { code: "SESSIONS_AWAY", detail: "Nobody." } } as const;
  const read = vi.spyOn(service, "read").mockResolvedValue(away);
  const remove = vi.spyOn(service, "delete").mockResolvedValue(away);
  const url = await startExpress(
    { sessions },
    {
      "/sign-in": async (session) => {
        await session.renew();
        session.data.user = "ann";
        await session.save();
        return "welcome";
      },
    },
  );
  expect(await new Browser().get(`${url}/sign-in`)).toBe("welcome");
  expect(service.written).toHaveLength(1);
  expect([...read.mock.calls, ...remove.mock.calls]).toEqual([]);
});
