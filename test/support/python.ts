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
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const repository = fileURLToPath(new URL("../..", import.meta.url));
const client = join(repository, "clients/python");
const requirements = join(client, "requirements-dev.txt");

/** The reason for `skipUnless(hasPython(), needsPython)`. */
export const needsPython = "needs Python 3.11 or later with venv (package python3-venv)";

/** @returns whether `pythonPath` can work on this machine. */
export function hasPython(): boolean {
  return systemPython() !== undefined;
}

/** @returns the path and version of `python3`, if it is new enough and can make environments. */
function systemPython(): string | undefined {
  const probe =
    "import ensurepip, sys; assert sys.version_info >= (3, 11); print(sys.base_prefix, sys.version)";
  const { status, stdout } = spawnSync("python3", ["-c", probe], { encoding: "utf8" });
  return status === 0 ? stdout : undefined;
}

/**
 * The first call in a checkout makes a virtual environment in tmp/, which takes half a minute and
 * needs a package index. Parallel callers each make one, and the first that is complete stays.
 * @returns the path of its interpreter. `import spillway` finds the sources of this checkout.
 */
export function pythonPath(): string {
  const folder = folderOf(systemPython(), requirements);
  if (!existsSync(folder)) makeEnvironment(folder);
  return join(folder, "bin/python");
}

function folderOf(python: string | undefined, list: string): string {
  const inputs = [python, client, readFileSync(list, "utf8")].join("\n");
  const digest = createHash("sha256").update(inputs).digest("hex").slice(0, 12);
  return join(repository, "tmp", `python-${digest}`);
}

function makeEnvironment(folder: string): void {
  mkdirSync(join(repository, "tmp"), { recursive: true });
  const draft = mkdtempSync(`${folder}-`);
  try {
    execFileSync("python3", ["-m", "venv", draft]);
    installPackages(draft, requirements, ["--no-compile"]);
    renameSync(draft, folder);
  } catch (error) {
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

function installPackages(folder: string, list: string, ownFlags: readonly string[]): void {
  const python = (...args: string[]): string =>
    execFileSync(join(folder, "bin/python"), args, { encoding: "utf8" });
  const flags = ["--quiet", "--disable-pip-version-check", "--no-deps", ...ownFlags];
  python("-m", "pip", "install", ...flags, "--requirement", list);
  const packages = python("-c", "import sysconfig; print(sysconfig.get_path('purelib'))").trim();
  writeFileSync(join(packages, "spillway.pth"), join(client, "src"));
}

/** The reason for `skipUnless(hasDjangoPython(), needsDjangoPython)`. */
export const needsDjangoPython = "needs micromamba, to install a Python for Django 6";

/** @returns whether `djangoPythonPath` can work on this machine. */
export function hasDjangoPython(): boolean {
  return spawnSync("micromamba", ["--version"]).status === 0;
}

/** Is like `pythonPath`, but has Django 6, for which Debian 12's Python is too old. */
export function djangoPythonPath(): string {
  const python = "python=3.13.16";
  const list = join(client, "requirements-django.txt");
  const folder = folderOf(python, list);
  if (!existsSync(folder)) {
    mkdirSync(join(repository, "tmp"), { recursive: true });
    const draft = mkdtempSync(`${folder}-`);
    const prefix = join(draft, "conda");
    try {
      const flags = ["--yes", "--quiet", "--override-channels", "--channel", "conda-forge"];
      execFileSync("micromamba", ["create", ...flags, "--prefix", prefix, python, "pip"]);
      // With PYTHONDONTWRITEBYTECODE, each worker would otherwise compile Django again.
      installPackages(prefix, list, ["--compile", "--root-user-action=ignore"]);
      // A conda environment contains its own path, so it cannot be renamed.
      symlinkSync(prefix, folder);
    } catch (error) {
      rmSync(draft, { recursive: true, force: true });
      if (!existsSync(folder)) throw error;
    }
  }
  return join(folder, "bin/python");
}

if (import.meta.main) {
  const { status } = spawnSync(pythonPath(), process.argv.slice(2), { stdio: "inherit" });
  process.exitCode = status ?? 1;
}
