/** `spillway certs`: a private CA and its certificates, for machines without an operator. */
import { X509Certificate } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import {
  type CertificateName,
  certificateUri,
  nameInSubjectAltName,
} from "../../runtime/identity/certificate-name.ts";
import { createCa, type IssuedCertificate, issueLeaf } from "../../runtime/identity/certificate.ts";
import { errorMessage } from "../../runtime/error-message.ts";
import { whyOthersCanChange } from "../../runtime/process/private-folder.ts";
import { certificateNameOf, isOfService } from "../../runtime/pure/node-id.ts";
import type { CommandContext } from "./command-context.ts";
import { exitCode, reportingErrors } from "../exit-code.ts";
import { InputError } from "../input-error.ts";

export interface CertsFlags {
  readonly service?: true;
  readonly days: number;
}

const dayMs = 86_400_000;
const caDays = 3_650;
const caName = "ca";
/** The CA separates installations, so all of them can have the same names. */
const defaultScope = { clusterId: "spillway", namespace: "default" } as const;

export function certsCommand(program: Command, { onDone }: CommandContext): void {
  program
    .command("certs")
    .description("Make certificates for machines without Kubernetes, or renew them.")
    .argument("<folder>", "folder for the CA and the certificates. The first call creates it")
    .argument("[names...]", "one name for each certificate. Without names, all are renewed")
    .option("--service", "make certificates that any number of processes may share")
    .option("--days <count>", "how long the certificates are valid", parseDays, 365)
    .action(async (folder: string, names: string[], flags: CertsFlags) => {
      const code = await reportingErrors(async () => {
        const lines = await makeCertificates(folder, names, flags, Date.now());
        process.stdout.write(`${lines.join("\n")}\n`);
        return exitCode.done;
      });
      onDone(code);
    });
}

function parseDays(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= caDays) return Number(text);
  throw new InvalidArgumentError(`Write a whole number from 1 to ${String(caDays)}.`);
}

/**
 * Writes NAME.pem and NAME.key for each name. A renewed certificate has a new key.
 * @returns one line for each certificate.
 * @throws {InputError} before anything is written, if the folder, a name or the CA cannot be used.
 */
export async function makeCertificates(
  folder: string,
  given: readonly string[],
  { service, days }: CertsFlags,
  nowMs: number,
): Promise<string[]> {
  checkFolder(folder);
  const existing = existingNames(folder);
  const names = [...new Set(given.length > 0 ? given : existing.keys())].map((name) =>
    checkedName(name, existing.get(name), service === true),
  );
  if (names.length === 0) {
    throw refused(`${folder} has no certificates to renew. Name those that you need.`);
  }
  const isNew = existing.size === 0 && !existsSync(join(folder, `${caName}.pem`));
  const ca = isNew ? await makeCa(folder, nowMs) : readCa(folder);
  // A certificate is useless once its CA has expired.
  const leftMs = new X509Certificate(ca.certificatePem).validToDate.getTime() - nowMs;
  if (leftMs < dayMs) throw refused(`the CA in ${folder} has expired. Begin with a new folder.`);
  const validForMs = Math.min(days * dayMs, leftMs);
  const until = new Date(nowMs + validForMs).toISOString().slice(0, 10);
  const lines = isNew ? [`${join(folder, caName)}.key  the key of the new CA. Keep it here`] : [];
  for (const name of names) {
    const leaf = await issueLeaf(ca, { name, nowMs, validForMs });
    const stem = join(folder, certificateNameOf(name.nodeId));
    // With its CA in the same file, a node needs only two files.
    write(stem, { ...leaf, certificatePem: leaf.certificatePem + ca.certificatePem });
    const kind = isOfService(name.nodeId) ? "any number of processes" : "one process";
    lines.push(`${stem}.pem and ${stem}.key  for ${kind}, until ${until}`);
  }
  return lines;
}

/** Another user could plant a CA of their own there, or the files that the keys are written to. */
function checkFolder(folder: string): void {
  const why = accessing(folder, () => whyOthersCanChange(folder));
  if (why === undefined) return;
  throw refused(`${folder} cannot hold keys: ${why}. Name a folder that only you may write to.`);
}

function checkedName(name: string, known: CertificateName | undefined, isService: boolean) {
  if (known !== undefined) {
    if (!isService || isOfService(known.nodeId)) return known;
    throw refused(`${name} is a node certificate. Use another name, or delete its two files.`);
  }
  const full = { ...defaultScope, nodeId: isService ? `${name}~` : name };
  if (name.toLowerCase() !== caName && !name.includes("~") && certificateUri(full) !== undefined) {
    return full;
  }
  throw refused(
    `${JSON.stringify(name)} cannot name a certificate. Use 1 to ${isService ? "54" : "63"} ` +
      `letters, digits, hyphens and dots, and not "${caName}".`,
  );
}

/** The certificates of a folder, by the names that users gave them. */
function existingNames(folder: string): Map<string, CertificateName> {
  const names = new Map<string, CertificateName>();
  if (!existsSync(folder)) return names;
  for (const file of accessing(folder, () => readdirSync(folder)).toSorted()) {
    if (!file.endsWith(".pem")) continue;
    const path = join(folder, file);
    const { subjectAltName = "" } = accessing(path, () => new X509Certificate(readFileSync(path)));
    const name = nameInSubjectAltName(subjectAltName);
    if (name !== undefined) names.set(certificateNameOf(name.nodeId), name);
  }
  return names;
}

async function makeCa(folder: string, nowMs: number): Promise<IssuedCertificate> {
  const ca = await createCa({ ...defaultScope, nowMs, validForMs: caDays * dayMs });
  accessing(folder, () => mkdirSync(folder, { recursive: true, mode: 0o700 }));
  // Another user may have made it meanwhile.
  checkFolder(folder);
  write(join(folder, caName), ca);
  return ca;
}

function readCa(folder: string): IssuedCertificate {
  const read = (file: string): string => {
    const path = join(folder, file);
    if (existsSync(path)) return accessing(path, () => readFileSync(path, "utf8"));
    throw refused(`${path} is missing. Run this in the folder in which the CA was made.`);
  };
  return { certificatePem: read(`${caName}.pem`), privateKeyPem: read(`${caName}.key`) };
}

function write(stem: string, { certificatePem, privateKeyPem }: IssuedCertificate): void {
  const replace = (path: string, text: string, mode: number): void =>
    accessing(path, () => {
      // A file that exists would keep its owner and its mode.
      rmSync(`${path}.new`, { force: true });
      writeFileSync(`${path}.new`, text, { mode, flag: "wx" });
      renameSync(`${path}.new`, path);
    });
  replace(`${stem}.key`, privateKeyPem, 0o600);
  replace(`${stem}.pem`, certificatePem, 0o644);
}

function accessing<T>(path: string, act: () => T): T {
  try {
    return act();
  } catch (cause) {
    const problem = `${path} cannot be used: ${errorMessage(cause)}`;
    throw new InputError("INPUT_UNREADABLE", [problem], { cause });
  }
}

function refused(problem: string): InputError {
  return new InputError("INPUT_INVALID", [problem]);
}
