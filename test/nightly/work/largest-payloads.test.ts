/** Every shape of payload within the limits is accepted, and fits the memory of a sidecar. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { compileProto } from "../../support/compile-proto.ts";
import { shapes, shapesProto } from "./payload-shapes.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const program = join(import.meta.dirname, "./convert-largest-payload.ts");
const descriptorSet = compileProto({ "p.proto": shapesProto });

/** Half of the default memory limit. The rest is for the process and its queues. */
const allowedMib = 256;
/** The heap that Node chooses in a container of 512 MiB. On a large machine it is far larger. */
const heapFlags = [`--max-old-space-size=${allowedMib}`, "--max-semi-space-size=1"];

test.each(Object.keys(shapes))(
  "the largest payload of %s is converted both ways",
  async (shape) => {
    const file = join(temporaryFolder(), "p.binpb");
    writeFileSync(file, descriptorSet);
    const args = [...heapFlags, program, file, shape];
    const { stdout } = await promisify(execFile)(process.execPath, args);
    const { grownBytes } = JSON.parse(stdout) as { grownBytes: number };
    expect(grownBytes / 1_048_576).toBeLessThan(allowedMib);
  },
);
