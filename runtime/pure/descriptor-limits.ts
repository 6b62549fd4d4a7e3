/**
 * Limits on a decoded FileDescriptorSet, checked before a registry is built from it. The registry
 * builds the full name of every type, including package and outer messages, and scans all fields of
 * a map entry for each map. So a set of 100 KB can take gigabytes or minutes.
 */
import type {
  DescriptorProto,
  EnumDescriptorProto,
  FileDescriptorProto,
  FileDescriptorSet,
} from "@bufbuild/protobuf/wkt";

/** The limit, in characters, on a full name such as `thumbnails.v1.Image.Format`. */
export const maxFullNameLength = 512;

/** The limit on the messages, fields, enums, values, services and methods in all files of a set. */
export const maxDeclarations = 16_384;

interface Named {
  readonly name: string;
}

/** A file or a message, and what is declared in it. */
interface Scope {
  /** The length of the prefix that qualifies the names in this scope. */
  readonly prefixLength: number;
  readonly messages: readonly DescriptorProto[];
  readonly others: readonly (readonly Named[])[];
}

/**
 * Checks the limits, visiting at most `maxDeclarations` declarations.
 * @returns a clause that names the exceeded limit, or undefined if there is none.
 */
export function descriptorExcess({ file }: FileDescriptorSet): string | undefined {
  let count = file.length;
  const scopes = file.map(scopeOfFile);
  for (let scope = scopes.pop(); scope !== undefined; scope = scopes.pop()) {
    const { prefixLength, messages, others } = scope;
    for (const declared of [messages, ...others]) {
      count += declared.length;
      if (count > maxDeclarations) return `it declares more than ${maxDeclarations} names`;
      if (declared.some(({ name }) => prefixLength + name.length > maxFullNameLength)) {
        return `a full name in it is longer than ${maxFullNameLength} characters`;
      }
    }
    for (const message of messages) {
      if (message.options?.mapEntry === true && message.field.length > 2) {
        return "a map entry in it has more fields than key and value";
      }
      scopes.push(scopeOfMessage(message, prefixLength));
    }
  }
  return undefined;
}

/** Counts the declarations of a set that is within the limits. */
export function countDeclarations({ file }: FileDescriptorSet): number {
  let count = file.length;
  const scopes = file.map(scopeOfFile);
  for (let scope = scopes.pop(); scope !== undefined; scope = scopes.pop()) {
    const { prefixLength, messages, others } = scope;
    for (const declared of [messages, ...others]) count += declared.length;
    for (const message of messages) scopes.push(scopeOfMessage(message, prefixLength));
  }
  return count;
}

function scopeOfFile(file: FileDescriptorProto): Scope {
  const { messageType, enumType, extension, service } = file;
  const methods = service.flatMap(({ method }) => method);
  return {
    prefixLength: file.package.length + 1,
    messages: messageType,
    others: [enumType, valuesOf(enumType), extension, service, methods],
  };
}

function scopeOfMessage(message: DescriptorProto, prefixLength: number): Scope {
  const { name, nestedType, enumType, extension, field, oneofDecl } = message;
  return {
    prefixLength: prefixLength + name.length + 1,
    messages: nestedType,
    others: [enumType, valuesOf(enumType), extension, field, oneofDecl],
  };
}

function valuesOf(enums: readonly EnumDescriptorProto[]): readonly Named[] {
  return enums.flatMap(({ value }) => value);
}
