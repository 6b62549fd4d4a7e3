/**
 * Compiles the folder's .proto files with `buf`, because no JavaScript library compiles them fully.
 * This needs no network, unless the folder's own buf.yaml names modules of a registry.
 */
import { spawn } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { createFileRegistry, type DescFile, fromBinary, toBinary } from "@bufbuild/protobuf";
import * as wellKnown from "@bufbuild/protobuf/wkt";
import type { FolderName } from "../folder-name.ts";
import { LocalError, type Problem } from "../local-error.ts";
import { declaringFiles, type ProtoFile, selectProtos } from "./proto-selection.ts";

const { FileDescriptorSetSchema } = wellKnown;

/** The environment variables that `buf` needs. */
export interface CompilerEnvironment {
  readonly PATH: string;
  readonly HOME: string;
}

export interface CompiledProtos {
  /** The encoded FileDescriptorSet of the compiled files, without source info. */
  readonly descriptorSet: Uint8Array;
  /** The full names of all messages, sorted. */
  readonly messages: readonly string[];
}

const compileTimeoutMs = 60_000;

/** The limit for each of `buf`'s standard output and standard error. */
const maxOutputBytes = 64 * 1024 * 1024;

/** The files of protobuf's well-known types, by the full names of their messages. */
const wellKnownFiles = new Map<string, DescFile>(
  Object.values(wellKnown).flatMap((it) =>
    "kind" in it && it.kind === "message" ? [[it.typeName, it.file] as const] : [],
  ),
);

/**
 * Compiles the files that some messages need. A buf.yaml selects the files if there is one, and
 * otherwise `selectProtos` does. Well-known types need no file.
 * @param options.messages Full names.
 * @returns Undefined if a .proto file is needed and the folder has none.
 * @throws {LocalError} `PROTO_INVALID`, with buf's message, file, line and column.
 */
export async function compileProtos(
  folder: FolderName,
  options: {
    readonly files: readonly ProtoFile[];
    readonly messages: readonly string[];
    readonly environment: CompilerEnvironment;
  },
): Promise<CompiledProtos | undefined> {
  const { files, messages, environment } = options;
  const own = messages.filter((name) => !wellKnownFiles.has(name));
  if (own.length > 0 && files.length === 0) return undefined;
  let compiled: Uint8Array = new Uint8Array();
  if (own.length > 0) {
    const root = bufRootOf(folder.path, declaringFiles(files, own));
    compiled =
      root === undefined
        ? await buildSelection(selectProtos(files, own), folder, environment)
        : await build(root, environment, (path) => join(folder.shown, relative(folder.path, path)));
  }
  const descriptorSet = withWellKnown(compiled, messages);
  return { descriptorSet, messages: messagesOf(descriptorSet) };
}

/** The outermost folder that has a buf configuration and contains all these files. */
function bufRootOf(folder: string, files: readonly ProtoFile[]): string | undefined {
  const parts = files[0]?.path.split("/") ?? [""];
  return parts
    .map((_, depth) => [...parts.slice(0, depth), ""].join("/"))
    .filter((prefix) => files.every(({ path }) => path.startsWith(prefix)))
    .map((prefix) => resolve(folder, prefix))
    .find((root) => ["buf.yaml", "buf.work.yaml"].some((name) => existsSync(join(root, name))));
}

/** Copies the files into a temporary folder under their import names, and compiles that. */
async function buildSelection(
  byName: ReadonlyMap<string, ProtoFile>,
  folder: FolderName,
  environment: CompilerEnvironment,
): Promise<Uint8Array> {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "spillway-protos-")));
  try {
    for (const [name, { text }] of byName) {
      mkdirSync(dirname(join(root, name)), { recursive: true });
      writeFileSync(join(root, name), text);
    }
    writeFileSync(join(root, "buf.yaml"), "version: v2\n");
    return await build(root, environment, (path) => {
      const name = relative(root, path);
      return join(folder.shown, byName.get(name)?.path ?? name);
    });
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

/** @param shown Converts an absolute path into one for messages. */
async function build(
  root: string,
  environment: CompilerEnvironment,
  shown: (path: string) => string,
): Promise<Uint8Array> {
  const flags = ["--error-format", "json", "--exclude-source-info", "--as-file-descriptor-set"];
  const result = await runBuf(["build", root, ...flags, "-o", "-"], { cwd: root, environment });
  if (result.ok) return result.output;
  throw new LocalError("PROTO_INVALID", compilerProblems(result.errors, shown));
}

/** Adds the files of the well-known types among these messages, if nothing has imported them. */
function withWellKnown(descriptorSet: Uint8Array, messages: readonly string[]): Uint8Array {
  const set = fromBinary(FileDescriptorSetSchema, descriptorSet);
  const add = ({ proto, dependencies }: DescFile): void => {
    if (set.file.some(({ name }) => name === proto.name)) return;
    for (const dependency of dependencies) add(dependency);
    set.file.push(proto);
  };
  for (const file of messages.flatMap((name) => wellKnownFiles.get(name) ?? [])) add(file);
  return toBinary(FileDescriptorSetSchema, set);
}

/**
 * Reduces a descriptor set to what some messages need. The result does not depend on their order.
 * @param messages Full names of messages in the set.
 */
export async function pruneDescriptorSet(
  descriptorSet: Uint8Array,
  messages: readonly string[],
  options: { readonly cwd: string; readonly environment: CompilerEnvironment },
): Promise<Uint8Array> {
  const types = [...new Set(messages)].sort().flatMap((name) => ["--type", name]);
  const args = ["build", "-#format=binpb", "--as-file-descriptor-set", ...types, "-o", "-"];
  const result = await runBuf(args, { ...options, input: descriptorSet });
  if (!result.ok) throw new Error(`buf could not prune a descriptor set: ${result.errors}`);
  return result.output;
}

/**
 * The full names of the messages in a descriptor set, sorted.
 * @throws The library's error if the bytes are not a complete FileDescriptorSet.
 */
export function messagesOf(descriptorSet: Uint8Array): string[] {
  const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptorSet));
  return [...registry].flatMap((it) => (it.kind === "message" ? [it.typeName] : [])).sort();
}

type BufResult =
  | { readonly ok: true; readonly output: Uint8Array }
  | { readonly ok: false; readonly errors: string };

/** The command's package depends on buf. The library's does not, because buf is very large. */
function bufPath(): string {
  try {
    return createRequire(import.meta.url).resolve("@bufbuild/buf/bin/buf");
  } catch {
    const text = "the manifests name protobuf messages, and their compiler is not installed";
    throw new LocalError("PROTO_INVALID", [{ text, remedy: "Run npm install @bufbuild/buf." }]);
  }
}

async function runBuf(
  args: readonly string[],
  options: {
    readonly cwd: string;
    readonly environment: CompilerEnvironment;
    readonly input?: Uint8Array;
  },
): Promise<BufResult> {
  const child = spawn(process.execPath, [bufPath(), ...args], {
    cwd: options.cwd,
    env: { ...options.environment },
    timeout: compileTimeoutMs,
  });
  child.stdin.on("error", () => {
    // buf exited before it had read everything. Its exit code reports the failure.
  });
  child.stdin.end(options.input ?? "");
  const [output, errors, exit] = await Promise.all([
    readAll(child.stdout),
    readAll(child.stderr),
    new Promise<number | string>((onExit, reject) => {
      child.once("error", reject);
      child.once("close", (code, signal) => onExit(code ?? signal ?? "unknown"));
    }),
  ]);
  if (exit === 0) return { ok: true, output };
  const text = errors.toString("utf8").trim();
  return { ok: false, errors: text === "" ? `buf ended with ${exit}` : text };
}

async function readAll(stream: AsyncIterable<Buffer>): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  for await (const chunk of stream) {
    sizeBytes += chunk.length;
    if (sizeBytes <= maxOutputBytes) chunks.push(chunk);
  }
  if (sizeBytes > maxOutputBytes) throw new Error(`buf wrote ${sizeBytes} bytes`);
  return Buffer.concat(chunks);
}

/** buf prints errors as JSON lines. Any other line is quoted as it is. */
function compilerProblems(errors: string, shown: (path: string) => string): Problem[] {
  return errors.split("\n").map((line) => {
    const parsed = parseErrorLine(line);
    const remedy = "Correct the file.";
    if (parsed === undefined) return { text: `the .proto files do not compile: ${line}`, remedy };
    const { path, start_line, start_column, message } = parsed;
    const position = { file: shown(path), line: start_line, column: start_column };
    return { ...position, text: `does not compile: ${message}${quote(path, start_line)}`, remedy };
  });
}

/** How many characters of a source line are quoted. */
const maxQuoted = 80;

/** Quotes a source line. Empty if it is blank or cannot be read. */
function quote(path: string, line: number): string {
  try {
    const text = (readFileSync(path, "utf8").split("\n")[line - 1] ?? "").trim();
    return text === "" ? "" : `, in "${text.slice(0, maxQuoted)}"`;
  } catch {
    return "";
  }
}

interface BufErrorLine {
  readonly path: string;
  readonly start_line: number;
  readonly start_column: number;
  readonly message: string;
}

function parseErrorLine(line: string): BufErrorLine | undefined {
  let parsed: unknown;
  try {
    parsed = JSON.parse(line);
  } catch {
    return undefined;
  }
  return isErrorLine(parsed) ? parsed : undefined;
}

function isErrorLine(value: unknown): value is BufErrorLine {
  return (
    typeof value === "object" &&
    value !== null &&
    "path" in value &&
    typeof value.path === "string" &&
    "start_line" in value &&
    typeof value.start_line === "number" &&
    "start_column" in value &&
    typeof value.start_column === "number" &&
    "message" in value &&
    typeof value.message === "string"
  );
}
