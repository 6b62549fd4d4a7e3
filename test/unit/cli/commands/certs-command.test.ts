import { X509Certificate } from "node:crypto";
import { chmodSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { makeCertificates } from "../../../../cli/commands/certs-command.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const nowMs = Date.now();
const read = (folder: string, name: string) =>
  new X509Certificate(readFileSync(join(folder, `${name}.pem`)));

test("renewal keeps each certificate's kind and CA, and leaves the keys private", async () => {
  const folder = join(temporaryFolder(), "certs");
  await makeCertificates(folder, ["relief-1"], { days: 1 }, nowMs);
  await makeCertificates(folder, ["web"], { days: 1, service: true }, nowMs);
  const ca = read(folder, "ca");
  await makeCertificates(folder, [], { days: 30 }, nowMs);
  for (const [name, kind] of Object.entries({ "relief-1": "node", web: "service" })) {
    const leaf = read(folder, name);
    expect(leaf.subjectAltName).toContain(`/${kind}/${name}`);
    expect(leaf.verify(ca.publicKey)).toBe(true);
    expect(leaf.validToDate.getTime()).toBeGreaterThan(nowMs + 29 * 86_400_000);
    expect(statSync(join(folder, `${name}.key`)).mode & 0o077).toBe(0);
  }
});

test.each(["ca", "../web", "web~", ""])(
  "the name %j is refused, and nothing is written",
  async (name) => {
    const folder = temporaryFolder();
    await expect(makeCertificates(folder, ["web", name], { days: 1 }, nowMs)).rejects.toMatchObject(
      {
        code: "INPUT_INVALID",
      },
    );
    expect(readdirSync(folder)).toEqual([]);
  },
);

test("no second CA is created for certificates that were copied without their CA", async () => {
  const folder = temporaryFolder();
  await makeCertificates(folder, ["web"], { days: 1 }, nowMs);
  for (const file of ["ca.pem", "ca.key"]) rmSync(join(folder, file));
  await expect(makeCertificates(folder, [], { days: 1 }, nowMs)).rejects.toThrow(/ca\.pem/);
});

test("a folder that other users can change is refused, and nothing is written", async () => {
  const folder = temporaryFolder();
  chmodSync(folder, 0o777);
  await expect(makeCertificates(folder, ["web"], { days: 1 }, nowMs)).rejects.toThrow(folder);
  expect(readdirSync(folder)).toEqual([]);
});

test("a key is never written into a file that was there before", async () => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, "ca.key.new"), "", { mode: 0o644 });
  await makeCertificates(folder, ["web"], { days: 1 }, nowMs);
  expect(statSync(join(folder, "ca.key")).mode & 0o077).toBe(0);
});
