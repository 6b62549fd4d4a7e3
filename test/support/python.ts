/**
 * A Python that can import the client in clients/python, its dependencies and the tools of its
 * tests. `node test/support/python.ts ARGUMENTS` runs it.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const repository = fileURLToPath(new URL("../..", import.meta.url));
const client = join(repository, "clients/python");
const requirements = join(client, "requirements-dev.txt");

/** The reason for `skipUnless(hasPython(), needsPython)`. */
export const needsPython = "needs Python 3.15 or later with venv";

/** @returns whether `pythonPath` can work on this machine. */
export function hasPython(): boolean {
  return systemPython() !== undefined;
}

/** @returns the path and version of `python3`, if it is new enough and can make environments. */
function systemPython(): string | undefined {
  const probe =
    "import ensurepip, sys; assert sys.version_info >= (3, 15); print(sys.base_prefix, sys.version)";
  const { status, stdout } = spawnSync("python3", ["-c", probe], { encoding: "utf8" });
  return status === 0 ? stdout : undefined;
}

/**
 * The first call in a checkout makes a virtual environment in tmp/, which takes a minute and
 * needs a package index. Parallel callers each make one, and the first that is complete stays.
 * @returns the path of its interpreter. `import spillway` finds the sources of this checkout.
 */
export function pythonPath(): string {
  const system = systemPython();
  if (system === undefined) throw new Error(`python3 does not fit: this ${needsPython}`);
  const inputs = [system, client, readFileSync(requirements, "utf8")].join("\n");
  const digest = createHash("sha256").update(inputs).digest("hex").slice(0, 12);
  const folder = join(repository, "tmp", `python-${digest}`);
  if (!existsSync(folder)) makeEnvironment(folder);
  return join(folder, "bin/python");
}

function makeEnvironment(folder: string): void {
  mkdirSync(join(repository, "tmp"), { recursive: true });
  const draft = mkdtempSync(`${folder}-`);
  try {
    execFileSync("python3", ["-m", "venv", draft]);
    installPackages(draft);
    renameSync(draft, folder);
  } catch (error) {
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

function installPackages(folder: string): void {
  const python = (...args: string[]): string =>
    execFileSync(join(folder, "bin/python"), args, { encoding: "utf8" });
  // With PYTHONDONTWRITEBYTECODE, each worker would otherwise compile Django again.
  const flags = ["--quiet", "--disable-pip-version-check", "--no-deps", "--compile"];
  python("-m", "pip", "install", ...flags, "--requirement", requirements);
  const packages = python("-c", "import sysconfig; print(sysconfig.get_path('purelib'))").trim();
  writeFileSync(join(packages, "spillway.pth"), join(client, "src"));
}

if (import.meta.main) {
  const { status } = spawnSync(pythonPath(), process.argv.slice(2), { stdio: "inherit" });
  process.exitCode = status ?? 1;
}
