/**
 * This program runs the largest payload of one shape through every conversion of a sidecar, and
 * prints the CPU time and memory used. Its arguments are the file with the descriptor set of
 * `shapesProto`, and the name of a shape.
 */
import { readFileSync } from "node:fs";
import { resolveContract } from "../../../sidecar/contract/contract.ts";
import { payloadLimits } from "../../../sidecar/contract/payload-rules.ts";
import { apiLimits } from "../../../sidecar/http/limits.ts";
import { shapes } from "./payload-shapes.ts";

const [file = "", name = ""] = process.argv.slice(2);
const resolved = resolveContract({ request: "p.Batch", response: "p.Batch" }, readFileSync(file));
const shape = shapes[name];
if (!resolved.ok || shape === undefined) throw new Error(`cannot convert ${name}`);
const codec = resolved.contract.request;

const json = Buffer.allocUnsafe(apiLimits.jsonBodyBytes);
const [head, tail] = shape.around;
const [one = 0, two = 0] = [[10_001], [10_001, 10_002]].map((indexes) => {
  const sample = codec.encodeJsonText(Buffer.from(head + indexes.map(shape.part).join() + tail));
  return sample.ok ? sample.value.length : 0;
});
const maxParts = apiLimits.payloadBytes / (two - one);
let length = json.write(head);
let values = 10;
for (let index = 0; index < maxParts && values + shape.values <= payloadLimits.maxValues; index++) {
  const part = `${index === 0 ? "" : ","}${shape.part(index)}`;
  if (length + Buffer.byteLength(part) + tail.length > json.length) break;
  length += json.write(part, length);
  values += shape.values;
}
length += json.write(tail, length);

const cpuMs: Record<string, number> = {};
function timed<T>(step: string, run: () => T): T {
  const before = process.cpuUsage();
  const result = run();
  cpuMs[step] = Math.round(process.cpuUsage(before).user / 1_000);
  return result;
}

const beforeBytes = process.memoryUsage.rss();
const binary = timed("encode", () => codec.encodeJsonText(json.subarray(0, length)));
if (!binary.ok) throw new Error(binary.failure.rule);
timed("check", () => codec.check(binary.value));
timed("digest", () => codec.digest(binary.value));
const decoded = timed("decode", () => codec.decodeToJson(binary.value));
if (!decoded.ok) throw new Error(decoded.failure.rule);
const grownBytes = process.resourceUsage().maxRSS * 1_024 - beforeBytes;
const sizes = { jsonBytes: length, binaryBytes: binary.value.length, grownBytes };
process.stdout.write(`${JSON.stringify({ values, ...sizes, cpuMs })}\n`);
