/**
 * A canonical encoding of a message, so that a retry is recognised. Protobuf does not define the
 * order of fields or map entries, and Go and Python change the latter from call to call. Here
 * fields are ordered by number, map entries by key, and unknown fields come last.
 */
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { levelsOf } from "../../runtime/pure/value-count.ts";
import { fieldOf, type WireField, type WireLayout } from "../../runtime/pure/wire-layout.ts";
import { writeScalar } from "./json-scalars.ts";
import type { FoundField, PayloadReader, Spans } from "./payload-reader.ts";

/** @throws {PayloadError} when the content of an `Any` is malformed or beyond a limit. */
export function canonicalPayload(payload: PayloadReader, layout: WireLayout): Uint8Array {
  const writer = new BinaryWriter();
  new Canonicalizer(payload, writer).message(layout, payload.whole, 0);
  return writer.finish();
}

class Canonicalizer {
  readonly #payload: PayloadReader;
  readonly #writer: BinaryWriter;

  constructor(payload: PayloadReader, writer: BinaryWriter) {
    this.#payload = payload;
    this.#writer = writer;
  }

  message(layout: WireLayout, spans: Spans, outerDepth: number): void {
    const payload = this.#payload;
    const writer = this.#writer;
    const unknown: number[] = [];
    const found = payload.fields(layout, spans, unknown);
    const depth = outerDepth + levelsOf(layout);
    const content = layout.form === "any" ? payload.unpack(found, depth) : undefined;
    if (content?.layout === undefined) {
      for (const each of found) this.#field(each, depth);
    } else {
      writer.tag(1, WireType.LengthDelimited).string(content.typeUrl);
      writer.tag(2, WireType.LengthDelimited).fork();
      this.message(content.layout, content.spans, content.depth);
      writer.join();
    }
    for (let span = 0; span < unknown.length; span += 2) {
      writer.raw(payload.view(unknown.slice(span, span + 2)));
    }
  }

  #field(found: FoundField, depth: number): void {
    const payload = this.#payload;
    const writer = this.#writer;
    const { field } = found;
    if (field.kind === "single") {
      this.#single(field, found.spans, depth);
    } else if (field.kind === "map") {
      const visit = (entry: WireLayout, key: Spans, value: Spans): void => {
        writer.tag(field.number, WireType.LengthDelimited).fork();
        this.#single(fieldOf(entry, 1), key, depth);
        this.#single(fieldOf(entry, 2), value, depth);
        writer.join();
      };
      payload.eachEntry(found, visit, "canonical");
    } else if (field.isPacked) {
      writer.tag(field.number, WireType.LengthDelimited).fork();
      payload.eachElement(found, (value) =>
        writeScalar(writer, field, payload.number(field, value)),
      );
      writer.join();
    } else {
      payload.eachElement(found, (value) => this.#single(field, value, depth));
    }
  }

  #single(field: WireField, spans: Spans, depth: number): void {
    const payload = this.#payload;
    const writer = this.#writer;
    writer.tag(field.number, field.wireType);
    if (field.message === undefined) {
      const isNumber = field.wireType !== WireType.LengthDelimited;
      writeScalar(writer, field, isNumber ? payload.number(field, spans) : payload.view(spans));
      return;
    }
    const isGroup = field.wireType === WireType.StartGroup;
    if (!isGroup) writer.fork();
    this.message(field.message(), spans, depth);
    if (isGroup) writer.tag(field.number, WireType.EndGroup);
    else writer.join();
  }
}
