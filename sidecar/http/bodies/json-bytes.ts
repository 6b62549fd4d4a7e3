/** Serializes JSON to UTF-8, embedding payloads that are JSON already. */
import { propertyOf } from "../../../runtime/pure/unknown-value.ts";

const needsNoEscape = /^[ !#-[\]-~]*$/;

/** @param value plain data, as for `JSON.stringify`. A Uint8Array is inserted verbatim. */
export function encodeJson(value: unknown): Buffer {
  const pieces: (string | Uint8Array)[] = [];
  pieces.push(write(value, "", pieces));
  let sizeBytes = 0;
  for (const piece of pieces) sizeBytes += Buffer.byteLength(piece);
  const bytes = Buffer.allocUnsafe(sizeBytes);
  let at = 0;
  for (const piece of pieces) {
    if (typeof piece === "string") at += bytes.write(piece, at);
    else {
      bytes.set(piece, at);
      at += piece.length;
    }
  }
  return bytes;
}

/** @param text the output that follows the last of `pieces`. @returns the same, after `value`. */
function write(value: unknown, text: string, pieces: (string | Uint8Array)[]): string {
  if (typeof value === "string") return text + quoted(value);
  if (typeof value === "number" && Number.isFinite(value)) return text + String(value);
  if (typeof value !== "object" || value === null) return text + JSON.stringify(value);
  if (value instanceof Uint8Array) {
    pieces.push(text, value);
    return "";
  }
  let separator = "";
  if (Array.isArray(value)) {
    text += "[";
    for (const element of value) {
      text = write(element, text + separator, pieces);
      separator = ",";
    }
    return `${text}]`;
  }
  text += "{";
  for (const name of Object.keys(value)) {
    const member = propertyOf(value, name);
    if (member === undefined) continue;
    text = write(member, text + separator + labelOf(name), pieces);
    separator = ",";
  }
  return `${text}}`;
}

/** Responses have only a few dozen different member names. */
const labels = new Map<string, string>();

function labelOf(name: string): string {
  let label = labels.get(name);
  if (label !== undefined) return label;
  label = `${quoted(name)}:`;
  if (labels.size < 256) labels.set(name, label);
  return label;
}

function quoted(text: string): string {
  return needsNoEscape.test(text) ? `"${text}"` : JSON.stringify(text);
}
