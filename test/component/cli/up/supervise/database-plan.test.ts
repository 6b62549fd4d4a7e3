import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { maxSocketPathBytes } from "../../../../../cli/up/state/socket-path.ts";
import { databaseHost, planDatabase } from "../../../../../cli/up/supervise/database-plan.ts";
import { readAddress } from "../../../../../sidecar/work/postgres/address.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

/** @returns a folder with programs that only tell their version. */
function installed(version: string): string {
  const folder = temporaryFolder();
  for (const name of ["initdb", "postgres"]) {
    const script = `#!/bin/sh\necho "${name} (PostgreSQL) ${version}"\n`;
    writeFileSync(join(folder, name), script, { mode: 0o755 });
  }
  return folder;
}

/** @returns a persistent folder with the data of a major version. */
function storedBy(version: number): string {
  const folder = temporaryFolder();
  mkdirSync(join(folder, "postgres"));
  writeFileSync(join(folder, "postgres/PG_VERSION"), `${version}\n`);
  return folder;
}

function plan(searchFolders: string[], persistentFolder = temporaryFolder(), stateFolder = "/run") {
  return planDatabase({ stateFolder, persistentFolder }, { searchFolders, isRoot: false });
}

test("a new database gets the first server of version 15 or later", () => {
  const clientsOnly = installed("18.0");
  rmSync(join(clientsOnly, "postgres"));
  const wanted = installed("15.4 (Debian 15.4-1)");
  const folders = ["/no-such-folder", clientsOnly, installed("14.9"), wanted, installed("17.1")];
  expect(plan(folders).programsFolder).toBe(wanted);
});

test("no server is looked for in the working folder", () => {
  const { searchFolders } = databaseHost(":.:bin:/opt/postgres/bin:");
  expect(searchFolders[0]).toBe("/opt/postgres/bin");
  expect(searchFolders.filter((it) => !it.startsWith("/"))).toEqual([]);
});

test("the server is found beside the target of a link to initdb", () => {
  const [links, real] = [temporaryFolder(), installed("18beta1")];
  symlinkSync(join(real, "initdb"), join(links, "initdb"));
  expect(plan([links]).programsFolder).toBe(real);
});

test("without a server that is new enough, the refusal has both remedies", () => {
  expect(() => plan([])).toThrow(/15 or later.*none.*apt install postgresql.*uriFile/);
  expect(() => plan([installed("14.9")])).toThrow(/15 or later.*14.*apt install.*uriFile/);
});

test("existing data gets the server of its own major version", () => {
  const own = installed("16.2");
  expect(plan([installed("17.1"), own], storedBy(16)).programsFolder).toBe(own);
});

test("the data of another major version is refused by its folder and version, and stays", () => {
  const folder = storedBy(16);
  const refusal = new RegExp(`${folder}/postgres.*version 16.*17.*postgresql-16`);
  expect(() => plan([installed("17.1")], folder)).toThrow(refusal);
  expect(readdirSync(join(folder, "postgres"))).toEqual(["PG_VERSION"]);
});

test("root is refused", () => {
  const host = { searchFolders: [installed("17.1")], isRoot: true };
  expect(() => planDatabase({ stateFolder: "/run" }, host)).toThrow(/root.*uriFile/);
});

test("a state folder that leaves no room for the name of the socket is refused", () => {
  const longest = "/".padEnd(maxSocketPathBytes - "/.s.PGSQL.5432".length, "x");
  const planIn = (folder: string) => () => plan([installed("17.1")], undefined, folder);
  expect(planIn(longest)).not.toThrow();
  expect(planIn(`${longest}x`)).toThrow(expect.objectContaining({ code: "SOCKET_PATH_TOO_LONG" }));
});

test("a sidecar reads the socket's folder from the address, whatever its characters", () => {
  const host = "/run/Ann & Bob+é#1";
  const uriFile = join(temporaryFolder(), "uri");
  writeFileSync(uriFile, plan([installed("17.1")], undefined, host).uri);
  expect(readAddress({ uriFile }).config).toMatchObject({ host, user: "postgres", ssl: false });
});
