/** Builds a registry from an encoded FileDescriptorSet, whose files may be in any order. */
import { create, createFileRegistry, type FileRegistry } from "@bufbuild/protobuf";
import { type FileDescriptorProto, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { errorMessage } from "../../runtime/error-message.ts";
import { countDeclarations, descriptorExcess } from "../../runtime/pure/descriptor-limits.ts";
import { readMessage } from "../../runtime/pure/read-message.ts";

export const maxDescriptorSetBytes = 256 * 1024;

/** Counts absent fields too: about 35 values for each declaration that a contract may have. */
const maxSetValues = 600_000;

/** Why a contract cannot be used. */
export type ContractFailureCode =
  | "DESCRIPTOR_SET_TOO_LARGE"
  | "DESCRIPTOR_SET_MALFORMED"
  | "IMPORT_MISSING"
  | "IMPORT_CYCLE"
  | "TYPE_UNKNOWN";

/** The message names the file, type or limit. */
export interface ContractFailure {
  readonly code: ContractFailureCode;
  readonly message: string;
}

/** A registry of every type of a descriptor set, or what is wrong with the set. */
export type RegistryResult =
  | { readonly ok: true; readonly registry: FileRegistry }
  | { readonly ok: false; readonly failure: ContractFailure };

/**
 * Reads an encoded `google.protobuf.FileDescriptorSet` that contains its imports. Takes about 1 ms
 * per 10 KiB.
 */
export function readDescriptorSet(bytes: Uint8Array): RegistryResult {
  if (bytes.length > maxDescriptorSetBytes) {
    const bound = `at most ${String(maxDescriptorSetBytes)}`;
    return refuse("DESCRIPTOR_SET_TOO_LARGE", `${String(bytes.length)} bytes; ${bound}`);
  }
  try {
    const decoded = readMessage(FileDescriptorSetSchema, bytes, maxSetValues);
    const excess = descriptorExcess(decoded);
    if (excess !== undefined) return refuse("DESCRIPTOR_SET_TOO_LARGE", excess);
    const ordered = importsFirst(decoded.file);
    if (!ordered.ok) return ordered;
    const set = create(FileDescriptorSetSchema, { file: ordered.files });
    return { ok: true, registry: createFileRegistry(set) };
  } catch (error) {
    const reason = errorMessage(error);
    return refuse("DESCRIPTOR_SET_MALFORMED", `not a valid FileDescriptorSet: ${reason}`);
  }
}

/** Counts the declarations of a descriptor set that `readDescriptorSet` has accepted. */
export function declarationsIn(bytes: Uint8Array): number {
  return countDeclarations(readMessage(FileDescriptorSetSchema, bytes, maxSetValues));
}

function refuse(
  code: ContractFailureCode,
  message: string,
): { readonly ok: false; readonly failure: ContractFailure } {
  return { ok: false, failure: { code, message } };
}

type Ordered =
  | { readonly ok: true; readonly files: FileDescriptorProto[] }
  | { readonly ok: false; readonly failure: ContractFailure };

interface Visit {
  readonly file: FileDescriptorProto;
  nextImport: number;
}

/** Sorts files topologically. `createFileRegistry` needs imports first, and compilers differ. */
function importsFirst(files: readonly FileDescriptorProto[]): Ordered {
  const byName = new Map(files.map((file) => [file.name, file]));
  const ordered = new Set<FileDescriptorProto>();
  for (const file of files) {
    const failure = visit(file, byName, ordered);
    if (failure !== undefined) return { ok: false, failure };
  }
  return { ok: true, files: [...ordered] };
}

/** Depth first with an explicit stack, because a chain of imports could overflow the call stack. */
function visit(
  root: FileDescriptorProto,
  byName: ReadonlyMap<string, FileDescriptorProto>,
  ordered: Set<FileDescriptorProto>,
): ContractFailure | undefined {
  const stack: Visit[] = [{ file: root, nextImport: 0 }];
  const open = new Set<FileDescriptorProto>([root]);
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    const name = top.file.dependency[top.nextImport];
    top.nextImport += 1;
    if (name === undefined || ordered.has(top.file)) {
      ordered.add(top.file);
      open.delete(top.file);
      stack.pop();
      continue;
    }
    const imported = byName.get(name);
    if (imported === undefined) {
      const remedy = "create the set with its imports (buf build, or protoc --include_imports)";
      const message = `${top.file.name} imports ${name}, which is missing in the set; ${remedy}`;
      return { code: "IMPORT_MISSING", message };
    }
    if (open.has(imported)) {
      return { code: "IMPORT_CYCLE", message: `${top.file.name} and ${name} import each other` };
    }
    if (!ordered.has(imported)) {
      open.add(imported);
      stack.push({ file: imported, nextImport: 0 });
    }
  }
  return undefined;
}
