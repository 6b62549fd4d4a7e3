/** Every shape of payload within the limits is accepted, and fits the memory of a sidecar. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { compileProto } from "../support/compile-proto.ts";
import { shapes, shapesProto } from "../support/payload-shapes.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const program = join(import.meta.dirname, "../support/convert-largest-payload.ts");
const descriptorSet = compileProto({ "p.proto": shapesProto });

/** Half of the default memory limit. The rest is for the process and its queues. */
const allowedMib = 256;

test.each(Object.keys(shapes))(
  "the largest payload of %s is converted both ways",
  async (shape) => {
    const file = join(temporaryFolder(), "p.binpb");
    writeFileSync(file, descriptorSet);
    const args = [`--max-old-space-size=${allowedMib}`, program, file, shape];
    const { stdout } = await promisify(execFile)(process.execPath, args);
    const { grownBytes } = JSON.parse(stdout) as { grownBytes: number };
    expect(grownBytes / 1_048_576).toBeLessThan(allowedMib);
  },
);
