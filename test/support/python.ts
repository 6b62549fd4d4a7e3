/**
 * A Python that can import the client in clients/python, its dependencies and the tools of its
 * tests. `node test/support/python.ts ENVIRONMENT ARGUMENTS` runs it.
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

/** The exact versions in each virtual environment. The head of each list says what it is for. */
const environments = {
  newest: () => listed("dev"),
  oldest: () => [...listed("oldest"), ...listed("generator"), ...lowerBounds()],
  generator: () => listed("generator"),
};

type Environment = keyof typeof environments;

function listed(name: string): string[] {
  const text = readFileSync(join(client, `requirements-${name}.txt`), "utf8");
  return text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
}

/** A dependency that is written in another way is not installed, so the tests fail to import it. */
function lowerBounds(): string[] {
  const project = readFileSync(join(client, "pyproject.toml"), "utf8");
  const bounds = project.match(/(?<=")[\w-]+>=[\d.]+(?=[";])/g) ?? [];
  return bounds.map((bound) => bound.replace(">=", "=="));
}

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
export function pythonPath(environment: Environment = "newest"): string {
  const list = environments[environment]();
  const folder = folderOf(systemPython(), list);
  if (!existsSync(folder)) makeEnvironment(folder, list);
  return join(folder, "bin/python");
}

function folderOf(python: string | undefined, list: readonly string[]): string {
  const inputs = [python, client, ...list].join("\n");
  const digest = createHash("sha256").update(inputs).digest("hex").slice(0, 12);
  return join(repository, "tmp", `python-${digest}`);
}

function makeEnvironment(folder: string, list: readonly string[]): void {
  mkdirSync(join(repository, "tmp"), { recursive: true });
  const draft = mkdtempSync(`${folder}-`);
  try {
    execFileSync("python3", ["-m", "venv", draft]);
    installPackages(draft, list, ["--no-compile"]);
    renameSync(draft, folder);
  } catch (error) {
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

function installPackages(
  folder: string,
  list: readonly string[],
  ownFlags: readonly string[],
): void {
  const python = (...args: string[]): string =>
    execFileSync(join(folder, "bin/python"), args, { encoding: "utf8" });
  const flags = ["--quiet", "--disable-pip-version-check", "--no-deps", ...ownFlags];
  python("-m", "pip", "install", ...flags, ...list);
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
  const list = listed("django");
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
  const [name = "", ...args] = process.argv.slice(2);
  if (!Object.hasOwn(environments, name)) {
    throw new Error(`the first argument must be one of ${Object.keys(environments).join(", ")}`);
  }
  const { status } = spawnSync(pythonPath(name as Environment), args, { stdio: "inherit" });
  process.exitCode = status ?? 1;
}
