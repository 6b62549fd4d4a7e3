/** JSON as UTF-8, around payloads that are JSON already. */

/** @param value plain data, as for `JSON.stringify`. Bytes in it are inserted as they are. */
export function jsonBytes(value: unknown): Buffer {
  const pieces: Uint8Array[] = [];
  let pending = "";
  const write = (part: unknown): void => {
    if (part instanceof Uint8Array) {
      pieces.push(Buffer.from(pending), part);
      pending = "";
    } else if (Array.isArray(part)) {
      pending += "[";
      for (const [index, element] of part.entries()) {
        if (index > 0) pending += ",";
        write(element);
      }
      pending += "]";
    } else if (part instanceof Object) {
      let separator = "";
      pending += "{";
      for (const [name, member] of Object.entries(part)) {
        if (member === undefined) continue;
        pending += `${separator}${JSON.stringify(name)}:`;
        separator = ",";
        write(member);
      }
      pending += "}";
    } else {
      pending += JSON.stringify(part);
    }
  };
  write(value);
  return Buffer.concat([...pieces, Buffer.from(pending)]);
}
