import { createPrivateKey, X509Certificate } from "node:crypto";
import { describe, expect, test } from "vitest";
import type { RotationPolicy } from "../../../../../operator/control/identity/ca-state.ts";
import {
  CertificateAuthority,
  controlServerName,
} from "../../../../../operator/control/identity/certificate-authority.ts";
import { createCertificateRequest } from "../../../../../runtime/identity/certificate-request.ts";
import { readLeaf } from "../../../../../runtime/identity/certificate.ts";
import { FakeClock } from "../../../../support/fake-clock.ts";
import { MemorySecret } from "../control-rig.ts";

const hourMs = 3_600_000;
const policy: RotationPolicy = {
  caLifetimeMs: 1_000 * hourMs,
  rotateAfterMs: 500 * hourMs,
  overlapMs: 20 * hourMs,
  trustPreviousMs: 25 * hourMs,
};
const subject = { namespace: "shop", podUid: "7d0c", roles: ["relay"] };

function rig() {
  const clock = new FakeClock(Date.UTC(2026, 10, 21));
  const secrets = new MemorySecret();
  const open = () =>
    CertificateAuthority.open(
      { secrets, wallClock: { nowEpochMs: () => clock.nowMs() } },
      { clusterId: "c1", rotation: policy },
    );
  return { clock, secrets, open };
}

async function leafOf(authority: CertificateAuthority) {
  const { requestDer, privateKeyPem } = await createCertificateRequest();
  return { ...(await authority.issue(subject, requestDer)), privateKeyPem };
}

/** Whether some certificate of the bundle signed the leaf. */
function isTrusted(leafPem: string, bundlePem: string): boolean {
  const leaf = new X509Certificate(leafPem);
  const pems = bundlePem.split(/(?<=-----END CERTIFICATE-----\n)/);
  return pems.some((pem) => leaf.verify(new X509Certificate(pem).publicKey));
}

describe("opening the CA", () => {
  test("creates the CA once, and every replica reads the same one", async () => {
    const { open } = rig();
    const first = await open();
    const second = await open();
    expect(second.bundlePem).toBe(first.bundlePem);
    expect(second.trustOf("shop")).toEqual(first.trustOf("shop"));
  });

  test("on two replicas at once gives both the CA that was written first", async () => {
    const { open, secrets } = rig();
    let other: CertificateAuthority | undefined;
    secrets.beforeWrite = async () => {
      secrets.beforeWrite = async () => {};
      other = await open();
    };
    const mine = await open();
    expect(mine.bundlePem).toBe(other?.bundlePem);
  });

  test("gives up after repeated write conflicts", async () => {
    const { open, secrets } = rig();
    secrets.write = async () => undefined;
    await expect(open()).rejects.toMatchObject({ code: "AUTHORITY_CONFLICT" });
  });

  test("refuses an unreadable Secret instead of creating another CA", async () => {
    const { open, secrets } = rig();
    secrets.stored = { data: { "current.crt": "x" }, version: "1" };
    await expect(open()).rejects.toMatchObject({ code: "AUTHORITY_MALFORMED" });
    expect(secrets.stored.version).toBe("1");
  });
});

describe("issuing certificates", () => {
  test("a leaf names cluster, namespace and pod, carries the roles, lives 24 h, renews at 8 h", async () => {
    const { open, clock } = rig();
    const authority = await open();
    const leaf = await leafOf(authority);
    expect(await readLeaf(leaf.certificatePem)).toMatchObject({
      name: { clusterId: "c1", namespace: "shop", nodeId: "7d0c" },
      roles: ["relay"],
      notAfterMs: clock.nowMs() + 24 * hourMs,
    });
    expect(leaf).toMatchObject({ validForMs: 24 * hourMs, renewAfterMs: 8 * hourMs });
    const certificate = new X509Certificate(leaf.certificatePem);
    expect(certificate.checkPrivateKey(createPrivateKey(leaf.privateKeyPem))).toBe(true);
    expect(isTrusted(leaf.certificatePem, authority.bundlePem)).toBe(true);
  });

  test("no leaf outlives its CA", async () => {
    const { open, clock } = rig();
    const authority = await open();
    clock.advance(990 * hourMs);
    expect(await leafOf(authority)).toMatchObject({ validForMs: 10 * hourMs });
  });

  test("a listener's certificate is valid for its host names, and has no node identity", async () => {
    const { open } = rig();
    const names = [controlServerName, "spillway-operator.spillway.svc"];
    const server = await (await open()).issueServer(names);
    const certificate = new X509Certificate(server.certificatePem);
    expect(certificate.checkHost(controlServerName)).toBe(controlServerName);
    expect(certificate.checkHost("spillway-operator.spillway.svc")).toBeDefined();
    await expect(readLeaf(server.certificatePem)).rejects.toThrow(/SAN/);
  });

  test("each namespace has its own 32-byte announcement key, which survives a rotation", async () => {
    const { open } = rig();
    const authority = await open();
    const [shop, bank] = ["shop", "bank"].map((it) => authority.trustOf(it).announcementKey);
    expect(shop).toHaveLength(32);
    expect(shop).not.toEqual(bank);
    await authority.rotate();
    expect((await open()).trustOf("shop").announcementKey).toEqual(shop);
  });
});

describe("CA rotation", () => {
  test("keeps every valid leaf trusted by every bundle in use, at each step", async () => {
    const { open, clock } = rig();
    const authority = await open();
    const steps: string[] = [];
    const leaves: { pem: string; endsAtMs: number }[] = [];
    const bundles: { pem: string; untilMs: number }[] = [];
    clock.advance(480 * hourMs);
    for (let hour = 480; hour < 600; hour += 4) {
      const { step } = await authority.advanceRotation();
      if (step !== "none") steps.push(`${hour.toString()}: ${step}`);
      const { certificatePem, validForMs } = await leafOf(authority);
      leaves.push({ pem: certificatePem, endsAtMs: clock.nowMs() + validForMs });
      // A sidecar may be out of touch for 16 h and use the bundle that it has.
      bundles.push({ pem: authority.bundlePem, untilMs: clock.nowMs() + 16 * hourMs });
      const living = leaves.filter((it) => it.endsAtMs > clock.nowMs());
      const used = new Set(bundles.filter((it) => it.untilMs > clock.nowMs()).map((it) => it.pem));
      for (const bundle of used) {
        for (const { pem } of living) expect(isTrusted(pem, bundle)).toBe(true);
      }
      clock.advance(4 * hourMs);
    }
    expect(steps).toEqual(["500: prepare", "520: promote", "548: drop"]);
  });

  test("takes the same steps when started manually, and a second one waits", async () => {
    const { open, clock } = rig();
    const authority = await open();
    const signer = authority.signerPem;
    expect((await authority.rotate()).step).toBe("prepare");
    expect((await authority.rotate()).step).toBe("none");
    expect(authority.signerPem).toBe(signer);
    clock.advance(20 * hourMs);
    expect((await authority.advanceRotation()).step).toBe("promote");
    expect(authority.signerPem).not.toBe(signer);
    expect(authority.bundlePem).toContain(signer);
  });

  test("by the leader reaches a replica when it reloads", async () => {
    const { open } = rig();
    const leader = await open();
    const replica = await open();
    await leader.rotate();
    expect(replica.bundlePem).not.toBe(leader.bundlePem);
    await replica.reload();
    expect(replica.bundlePem).toBe(leader.bundlePem);
  });

  test("does not repeat a step that another operator took first", async () => {
    const { open } = rig();
    const former = await open();
    const leader = await open();
    await leader.rotate();
    expect((await former.rotate()).step).toBe("none");
    expect(former.bundlePem).toBe(leader.bundlePem);
  });

  test("the leader adopts a CA that was written into the Secret, and stops trusting the old one", async () => {
    const { open, secrets } = rig();
    const leader = await open();
    const before = leader.bundlePem;
    const written = rig();
    await written.open();
    await secrets.write(written.secrets.stored?.data ?? {}, secrets.stored?.version);
    await leader.restore();
    expect(leader.bundlePem).toBe((await written.open()).bundlePem);
    expect(leader.bundlePem).not.toContain(before);
  });

  test("a deleted Secret does not affect running operators", async () => {
    const { open, secrets } = rig();
    const authority = await open();
    const before = authority.bundlePem;
    secrets.stored = undefined;
    await authority.reload();
    expect(authority.bundlePem).toBe(before);
  });

  test("the leader restores a deleted Secret with the same CA", async () => {
    const { open, secrets } = rig();
    const leader = await open();
    secrets.stored = undefined;
    expect(await leader.restore(), "somebody may want another authority").toBe(false);
    expect(await leader.restore()).toBe(true);
    expect((await open()).bundlePem).toBe(leader.bundlePem);
    expect(await leader.restore()).toBe(false);
  });
});
