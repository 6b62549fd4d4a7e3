import { createPrivateKey, X509Certificate } from "node:crypto";
import { checkServerIdentity } from "node:tls";
import { describe, expect, it } from "vitest";
import {
  createCa,
  issueLeaf,
  readLeaf,
  selfSigned,
} from "../../../../runtime/identity/certificate.ts";

const nowMs = Date.UTC(2026, 10, 21);
const validity = { nowMs, validForMs: 3_600_000 };
const name = { clusterId: "c.example", namespace: "shop", nodeId: "Node-1.a" };

describe("createCa", () => {
  it("creates a self-signed CA certificate with a matching private key", async () => {
    const authority = await createCa({ clusterId: "c", ...validity });
    const certificate = new X509Certificate(authority.certificatePem);
    expect(certificate.ca).toBe(true);
    expect(certificate.verify(certificate.publicKey)).toBe(true);
    expect(certificate.checkPrivateKey(createPrivateKey(authority.privateKeyPem))).toBe(true);
  });

  it("ends its PEMs with a newline, so that two of them can be joined", async () => {
    const authority = await createCa({ clusterId: "c", ...validity });
    expect(authority.certificatePem.endsWith("-----END CERTIFICATE-----\n")).toBe(true);
    expect(authority.privateKeyPem.endsWith("-----END PRIVATE KEY-----\n")).toBe(true);
  });

  it("refuses a cluster id with invalid characters", async () => {
    await expect(createCa({ clusterId: "A b", ...validity })).rejects.toMatchObject({
      code: "CERTIFICATE_NAME_INVALID",
    });
  });
});

describe("issueLeaf", () => {
  it("issues a non-CA certificate, signed by the CA, that names the node in a SAN URI", async () => {
    const authority = await createCa({ clusterId: "c.example", ...validity });
    const leaf = await issueLeaf(authority, { name, ...validity });
    const certificate = new X509Certificate(leaf.certificatePem);
    expect(certificate.subjectAltName).toBe("URI:spiffe://c.example/ns/shop/node/Node-1.a");
    expect(certificate.verify(new X509Certificate(authority.certificatePem).publicKey)).toBe(true);
    expect(certificate.checkIssued(new X509Certificate(authority.certificatePem))).toBe(true);
    expect(certificate.ca).toBe(false);
    expect(certificate.checkPrivateKey(createPrivateKey(leaf.privateKeyPem))).toBe(true);
  });

  it("issues a certificate that is valid from 5 minutes ago until its expiry", async () => {
    const authority = await createCa({ clusterId: "c", ...validity });
    const leaf = await issueLeaf(authority, { name, ...validity });
    const certificate = new X509Certificate(leaf.certificatePem);
    expect(certificate.validFromDate.getTime()).toBe(nowMs - 300_000);
    expect(certificate.validToDate.getTime()).toBe(nowMs + 3_600_000);
  });

  it("adds a DNS name for a role, and none without roles", async () => {
    const authority = await createCa({ clusterId: "test", ...validity });
    const names = async (roles: readonly string[]) => {
      const { certificatePem } = await issueLeaf(authority, { name, roles, ...validity });
      return new X509Certificate(certificatePem).subjectAltName;
    };
    expect(await names(["discovery-agent"])).toMatch(/, DNS:discovery-agent\.spillway\.dev$/);
    expect(await names([])).not.toContain("DNS:");
  });

  it("issues no certificate that passes as the operator's, even for a node with that name", async () => {
    const authority = await createCa({ clusterId: "c", ...validity });
    const called = { ...name, nodeId: "control.spillway.dev" };
    const { certificatePem } = await issueLeaf(authority, { name: called, ...validity });
    const shown = new X509Certificate(certificatePem).toLegacyObject();
    expect(checkServerIdentity("control.spillway.dev", shown)).toBeInstanceOf(Error);
  });

  it("includes roles that readLeaf returns", async () => {
    const authority = await createCa({ clusterId: "c", ...validity });
    const roles = Array.from(
      { length: 16 },
      (_, index) => `role-${"abcdefghijklmnop".charAt(index)}`,
    );
    const leaf = await issueLeaf(authority, { name, roles, ...validity });
    const content = await readLeaf(leaf.certificatePem);
    expect(content).toMatchObject({ name, roles, notAfterMs: nowMs + 3_600_000 });
    const { fingerprint256 } = new X509Certificate(leaf.certificatePem);
    expect(content.fingerprint).toBe(fingerprint256.replaceAll(":", "").toLowerCase());
  });

  it.each([
    ["a name with a slash", { name: { ...name, nodeId: "a/ns/b" } }, "CERTIFICATE_NAME_INVALID"],
    ["an empty name", { name: { ...name, namespace: "" } }, "CERTIFICATE_NAME_INVALID"],
    ["a role with a space", { name, roles: ["a b"] }, "CERTIFICATE_ROLE_INVALID"],
    ["the operator's name", { name, roles: ["control"] }, "CERTIFICATE_ROLE_INVALID"],
    ["17 roles", { name, roles: Array<string>(17).fill("a") }, "CERTIFICATE_ROLE_INVALID"],
    ["a second's validity", { name, validForMs: 1000 }, "CERTIFICATE_VALIDITY_INVALID"],
    ["a validity of NaN", { name, validForMs: Number.NaN }, "CERTIFICATE_VALIDITY_INVALID"],
  ])("refuses %s", async (_case, over, code) => {
    const authority = await createCa({ clusterId: "c", ...validity });
    await expect(issueLeaf(authority, { ...validity, ...over })).rejects.toMatchObject({ code });
  });

  it("refuses a malformed CA", async () => {
    const broken = { certificatePem: "no", privateKeyPem: "no" };
    await expect(issueLeaf(broken, { name, ...validity })).rejects.toMatchObject({
      code: "CERTIFICATE_MALFORMED",
    });
  });
});

describe("selfSigned and readLeaf", () => {
  it("selfSigned creates a named leaf that is signed by its own key", async () => {
    const leaf = await selfSigned({ name, ...validity });
    const certificate = new X509Certificate(leaf.certificatePem);
    expect(certificate.verify(certificate.publicKey)).toBe(true);
    expect(await readLeaf(leaf.certificatePem)).toMatchObject({ name, roles: [] });
  });

  it("readLeaf refuses a malformed certificate, and a CA certificate without a node name", async () => {
    const authority = await createCa({ clusterId: "c", ...validity });
    for (const text of ["", "-----BEGIN CERTIFICATE-----", authority.certificatePem]) {
      await expect(readLeaf(text)).rejects.toMatchObject({ code: "CERTIFICATE_MALFORMED" });
    }
  });
});
