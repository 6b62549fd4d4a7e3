/** Reads the address of a database from its files. */
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import type { ClientConfig } from "pg";
import { DatabaseError } from "./problems.ts";

/** They are read for each connection, so that a new password needs no restart. */
export interface AddressFiles {
  /** It has `postgres://USER:PASSWORD@HOST:PORT/DATABASE`, perhaps with `sslmode` or `host`. */
  readonly uriFile: string;
  /** The certificates of CAs. If it is absent or missing, those of Node are used. */
  readonly caFile?: string | undefined;
}

export interface Address {
  readonly config: ClientConfig;
  /** Host, port and name, for messages. */
  readonly place: string;
}

const unnamed =
  "is missing. Give the pod the annotation spillway.dev/postgres-secret, which names a Secret with " +
  "the key uri. Without Kubernetes, name a file as postgres.uriFile";

const absent =
  "does not exist. In a pod, the Secret that spillway.dev/postgres-secret names is not in the " +
  "pod's namespace, or lacks the key uri. Correct the name or the Secret";

const form =
  "Write it as postgres://USER:PASSWORD@HOST:PORT/DATABASE, and percent-encode each part";

/**
 * A connection is encrypted and verified unless the address says `sslmode=disable`, or the server
 * is on this machine. libpq's modes that verify less are not offered.
 * @throws {DatabaseError}
 */
export function readAddress({ uriFile, caFile }: AddressFiles): Address {
  if (uriFile === "") throw invalid(unnamed);
  const text = textOf(uriFile)?.trim();
  if (text === undefined) throw invalid(`is missing, because ${uriFile} ${absent}`);
  const url = URL.parse(text);
  if (url === null || !/^postgres(ql)?:$/.test(url.protocol)) throw invalid(`is no URI. ${form}`);
  const [user, password, name, hostname] = decoded(url);
  const host = url.searchParams.get("host") ?? hostname?.replace(/^\[(.*)\]$/, "$1") ?? "";
  // A password with a character that is not encoded would be shown as the host or the name.
  if (host === "" || /[@#]/.test(url.pathname + url.search + url.hash)) {
    throw invalid(`is malformed. ${form}`);
  }
  // So would a parameter that follows the wrong separator, as in `/shop&password=…`.
  if ([host, name === "" ? user : url.pathname].some((it) => it?.includes("="))) {
    throw invalid(`has a = in its host or in the name of its database. ${form}`);
  }
  // The name is not shown, because it could be a part of the password.
  if ([...url.searchParams.keys()].some((it) => it !== "sslmode" && it !== "host")) {
    throw invalid("has a parameter other than sslmode and host. Remove it. A CA goes into ca.crt");
  }
  const port = Number(url.port || "5432");
  const database = name === "" ? user : name;
  const ssl = usesTls(url, host) && {
    ca: textOf(caFile),
    ...(isIP(host) === 0 && { servername: host }),
  };
  const config = { host, port, user, password, database, ssl, application_name: "spillway" };
  return { config, place: `${host}:${String(port)}/${database ?? ""}` };
}

function decoded({ username, password, pathname, hostname }: URL): string[] {
  try {
    return [username, password, pathname.slice(1), hostname].map(decodeURIComponent);
  } catch {
    throw invalid(`is malformed. ${form}`);
  }
}

function usesTls({ searchParams }: URL, host: string): boolean {
  const mode = searchParams.get("sslmode");
  if (mode === null) return !/^(\/|localhost$|127\.[\d.]+$|::1$)/.test(host);
  if (["disable", "require", "verify-ca", "verify-full"].includes(mode)) return mode !== "disable";
  throw invalid("has an sslmode that may fall back to no encryption. Write verify-full or disable");
}

function textOf(file: string | undefined): string | undefined {
  try {
    return file === undefined ? undefined : readFileSync(file, "utf8");
  } catch (error) {
    const code = String(Reflect.get(Object(error), "code"));
    if (code === "ENOENT") return undefined;
    throw invalid(`cannot be read from ${file ?? ""} (${code}). Let the sidecar's user read it`);
  }
}

function invalid(clause: string): DatabaseError {
  return new DatabaseError("SET_UP", `The address of the database ${clause}.`);
}
