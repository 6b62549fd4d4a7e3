import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { CertificateAuthority } from "../../../../../operator/control/index.ts";
import { CertifiedListeners } from "../../../../../operator/control/identity/certified-listeners.ts";
import { MemorySecret } from "../control-rig.ts";
import { FakeClock } from "../../../../support/fake-clock.ts";

const hourMs = 3_600_000;

async function rig() {
  const clock = new FakeClock();
  const epochMs = Date.parse("2026-01-01T00:00:00Z");
  const wallClock = { nowEpochMs: () => epochMs + clock.nowMs() };
  const ca = await CertificateAuthority.open(
    { secrets: new MemorySecret(), wallClock },
    { clusterId: "test" },
  );
  const listeners = new CertifiedListeners({ ca, clock });
  const listener = (...dnsNames: string[]) => {
    const seen: X509Certificate[] = [];
    return {
      dnsNames,
      seen,
      updateCertificate: ({ certificatePem }: { readonly certificatePem: string }) => {
        seen.push(new X509Certificate(certificatePem));
      },
    };
  };
  return { clock, authority: ca, listeners, listener };
}

test("a new listener gets a certificate for its own names only", async () => {
  const { listeners, listener } = await rig();
  const web = listener("web.ns.svc");
  const control = listener("control");
  await listeners.add(control);
  await listeners.add(web);
  expect(web.seen).toHaveLength(1);
  expect(web.seen[0]?.checkHost("web.ns.svc")).toBe("web.ns.svc");
  expect(web.seen[0]?.checkHost("control")).toBeUndefined();
});

test("certificates are renewed after a third of their lifetime, and no sooner", async () => {
  const { clock, listeners, listener } = await rig();
  const all = [listener("a"), listener("b")];
  for (const it of all) await listeners.add(it);
  clock.advance(8 * hourMs - 1);
  expect(await listeners.renew()).toBe(false);
  expect(all.map(({ seen }) => seen.length)).toEqual([1, 1]);
  clock.advance(1);
  expect(await listeners.renew()).toBe(false);
  expect(await listeners.renew()).toBe(false);
  expect(all.map(({ seen }) => seen.length)).toEqual([2, 2]);
});

test("certificates are renewed at once when the signing CA changes", async () => {
  const { clock, authority, listeners, listener } = await rig();
  const only = listener("a");
  await listeners.add(only);
  await authority.rotate();
  expect(await listeners.renew()).toBe(false);
  clock.advance(25 * hourMs);
  only.seen.length = 0;
  await authority.advanceRotation();
  expect(await listeners.renew()).toBe(true);
  expect(only.seen).toHaveLength(1);
  expect(only.seen[0]?.verify(new X509Certificate(authority.signerPem).publicKey)).toBe(true);
});
