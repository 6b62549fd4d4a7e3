/**
 * The codec for payloads of one message type. It validates each payload before it is accepted, and
 * converts between JSON and protobuf by the protobuf JSON mapping.
 *
 * A payload is never decoded into objects, because their memory depends on V8 and on the shape of
 * the data. An empty message of a type with 100 fields takes 3,000 times its two bytes, and the map
 * `{"1000": 1}` takes 12 KB. No limit that a user can calculate would keep an untrusted payload
 * from crashing the sidecar. So the value counter validates the bytes in place, and both
 * conversions stream. Memory is proportional to the size in bytes, and time to the number of
 * values. Tests compare both conversions with those of protobuf-es.
 *
 * Every valid message within the limits is accepted as protobuf, and is passed on unchanged. Not
 * every one has a JSON form: an `Any` may have a type that the contract does not declare, and a
 * Timestamp may be in the year 20,000. Such a payload is refused only when its JSON is requested.
 *
 * Source: protobuf.dev/programming-guides/json.
 */
import { isUtf8 } from "node:buffer";
import { hash } from "node:crypto";
import type { DescMessage, Registry } from "@bufbuild/protobuf";
import { FeatureSet_FieldPresence } from "@bufbuild/protobuf/wkt";
import { errorMessage } from "../../runtime/error-message.ts";
import { jsonExcess } from "../../runtime/pure/value-count.ts";
import { fieldOf, type WireLayout, WireLayouts } from "../../runtime/pure/wire-layout.ts";
import { binaryToJson } from "./binary-to-json.ts";
import { canonicalPayload } from "./canonical-payload.ts";
import { reachableFrom } from "./contract-hash.ts";
import { jsonToBinary } from "./json-to-binary.ts";
import { type FoundField, PayloadReader, type Spans } from "./payload-reader.ts";
import { errorAt, PayloadError, payloadLimits } from "./payload-rules.ts";

/** Why a payload is refused. It becomes an INVALID_PAYLOAD response. */
export interface PayloadFailure {
  /** Full name of the message the payload should be. */
  readonly typeName: string;
  /** The field's path in JSON names, such as `images[2].width`. Empty for the whole payload. */
  readonly fieldPath: string;
  /** The rule that it breaks, one clause without a full stop. */
  readonly rule: string;
}

export type PayloadResult<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly failure: PayloadFailure };

/**
 * Converts and validates the payloads of one type. "Binary" is the form that is stored and sent.
 */
export interface PayloadCodec {
  /** Full name of the message, or `json:NAME`. */
  readonly typeName: string;
  /** The format of a stored payload: an encoded message, or JSON text in UTF-8. */
  readonly encoding: "protobuf" | "json";
  /** @param json UTF-8. @returns a validated binary payload. */
  encodeJsonText(json: Uint8Array): PayloadResult<Uint8Array>;
  /** @returns the JSON of a binary payload, as UTF-8. */
  decodeToJson(binary: Uint8Array): PayloadResult<Buffer>;
  /** @returns undefined when the binary payload fits the type and the limits. */
  check(binary: Uint8Array): PayloadFailure | undefined;
  /** @returns a digest that is the same for all encodings of one message. */
  digest(binary: Uint8Array): string;
}

/**
 * Makes the codec of a message type.
 * @param registry resolves `google.protobuf.Any` and extensions.
 */
export function createPayloadCodec(schema: DescMessage, registry: Registry): PayloadCodec {
  return new SchemaCodec(schema, registry);
}

class SchemaCodec implements PayloadCodec {
  readonly typeName: string;
  readonly encoding = "protobuf";
  readonly #types: WireLayouts;
  readonly #layout: WireLayout;
  readonly #hasRequired: boolean;

  constructor(schema: DescMessage, registry: Registry) {
    this.typeName = schema.typeName;
    this.#types = new WireLayouts(registry);
    this.#layout = this.#types.of(schema);
    const extended = [...registry].flatMap((it) => (it.kind === "extension" && it.message) || []);
    this.#hasRequired = [...reachableFrom([schema, ...extended]).messages.values()].some(
      ({ fields }) => fields.some((it) => it.presence === FeatureSet_FieldPresence.LEGACY_REQUIRED),
    );
  }

  encodeJsonText(json: Uint8Array): PayloadResult<Uint8Array> {
    return this.#attempt(() => {
      const excess = jsonExcess(json, payloadLimits);
      if (excess !== undefined) throw new PayloadError(excess);
      if (!isUtf8(json)) throw new PayloadError("is not valid JSON: it is not UTF-8");
      const binary = jsonToBinary(json, this.#layout, this.#types);
      this.#checked(binary);
      return binary;
    });
  }

  decodeToJson(binary: Uint8Array): PayloadResult<Buffer> {
    return this.#attempt(() => binaryToJson(this.#checked(binary), this.#layout));
  }

  check(binary: Uint8Array): PayloadFailure | undefined {
    const checked = this.#attempt(() => this.#checked(binary));
    return checked.ok ? undefined : checked.failure;
  }

  digest(binary: Uint8Array): string {
    const canonical = this.#attempt(() =>
      canonicalPayload(new PayloadReader(binary, this.#layout, this.#types), this.#layout),
    );
    return hash("sha256", canonical.ok ? canonical.value : binary, "base64url");
  }

  #checked(binary: Uint8Array): PayloadReader {
    const payload = new PayloadReader(binary, this.#layout, this.#types);
    if (this.#hasRequired) checkRequired(payload, this.#layout, payload.whole);
    return payload;
  }

  #attempt<T>(convert: () => T): PayloadResult<T> {
    try {
      return { ok: true, value: convert() };
    } catch (error) {
      const fieldPath = error instanceof PayloadError ? error.path.replace(/^\./, "") : "";
      return {
        ok: false,
        failure: { typeName: this.typeName, fieldPath, rule: errorMessage(error) },
      };
    }
  }
}

/** @throws {PayloadError} at the first required field that is missing, depth first. */
function checkRequired(payload: PayloadReader, layout: WireLayout, spans: Spans): void {
  const found = payload.fields(layout, spans);
  const missing = layout.required.find((it) => !found.some(({ field }) => field === it));
  if (missing) throw errorAt(new PayloadError("is required and missing"), missing.jsonName);
  for (const each of found) {
    try {
      checkRequiredIn(payload, each);
    } catch (error) {
      throw errorAt(error, each.field.jsonName);
    }
  }
}

function checkRequiredIn(payload: PayloadReader, found: FoundField): void {
  const { kind, message } = found.field;
  const layout = kind === "map" && message ? fieldOf(message(), 2).message?.() : message?.();
  if (layout === undefined) return;
  const check = (spans: Spans): void => checkRequired(payload, layout, spans);
  if (kind === "single") check(found.spans);
  else if (kind === "list") payload.eachElement(found, check);
  else payload.eachEntry(found, (_entry, _key, value) => check(value));
}
