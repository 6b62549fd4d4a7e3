/** Payload shapes: ordinary ones, and ones that once crashed the sidecar that decoded them. */

const times = (count: number, make: (index: number) => string, joint = ",") =>
  Array.from({ length: count }, (_, index) => make(index)).join(joint);

export const shapesProto = `syntax = "proto3"; package p;
import "google/protobuf/any.proto"; import "google/protobuf/duration.proto";
import "google/protobuf/struct.proto";
message Value { oneof kind { string text = 1; int64 whole = 2; } }
message Pair { string key = 1; Value value = 2; }
message Span { string name = 1; fixed64 start = 2; repeated Pair attributes = 3; }
message Wide { ${times(100, (at) => `repeated int32 f${at} = ${at + 1};`, " ")} }
message Batch {
  repeated Span spans = 1; repeated Wide wide = 2; google.protobuf.Value json = 3;
  map<string, bool> flags = 4; repeated google.protobuf.Any events = 5;
  repeated google.protobuf.Duration times = 6; }`;

/** JSON that repeats one part. */
export interface Shape {
  readonly around: readonly [head: string, tail: string];
  readonly part: (index: number) => string;
  /** Of one part. */
  readonly values: number;
}

const listIn = (name: string) => [`{"${name}":[`, "]}"] as const;
const attributes = times(10, (at) => `{"key":"http.key${at}","value":{"text":"some value"}}`);

export const shapes: Readonly<Record<string, Shape>> = {
  "trace spans": {
    around: listIn("spans"),
    part: () => `{"name":"GET /orders","start":1544712660000000001,"attributes":[${attributes}]}`,
    values: 44,
  },
  "points of GeoJSON": { around: listIn("json"), part: (at) => `[${at / 1e5},52.5]`, values: 3 },
  "rows of a table": {
    around: listIn("json"),
    part: (row) => `{${times(20, (at) => `"c${at}":"${row % 100}"`)}}`,
    values: 21,
  },
  "empty messages of a type with 100 fields": {
    around: listIn("wide"),
    part: () => "{}",
    values: 1,
  },
  "keys that look like indexes": { around: listIn("json"), part: () => '{"1000":null}', values: 2 },
  "names that no other object has": {
    around: listIn("json"),
    part: (row) => `{${times(100, (at) => `"_${(row * 100 + at).toString(36)}":""`)}}`,
    values: 101,
  },
  "one map": {
    around: ['{"flags":{', "}}"],
    part: (at) => `"${((at * 7_919) % 2_000_003).toString(36)}":true`,
    values: 1,
  },
  "Any in Any": {
    around: listIn("events"),
    part: () => '{"events":[{"@type":"p.Wide"}],"@type":"p.Batch"}',
    values: 5,
  },
  durations: { around: listIn("times"), part: () => '"1s"', values: 1 },
  "one string": { around: ['{"json":"', '"}'], part: () => `ü€\\n${"a".repeat(999)}`, values: 0 },
};
