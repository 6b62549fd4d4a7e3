/** The worker program. It makes thumbnails for any web program that requests them. */
import { hostname } from "node:os";
import { Capability, config } from "spillway";
import { flooder } from "./flood.ts";
import { ThumbnailRequestSchema, ThumbnailSchema } from "./gen/thumbnail_pb.ts";
import { makeThumbnail } from "./make-thumbnail.ts";
import { graceMs, runUntilSignal } from "./program.ts";

const madeBy = `${hostname()}/${process.pid}`;

config.onWarning((warning) => console.error(`${warning.code}: ${warning.message}`));

const thumbnails = new Capability(
  { name: "thumbnails", request: ThumbnailRequestSchema, response: ThumbnailSchema },
  async (request, { id, attempt, tenant }) => {
    const startedAtMs = performance.now();
    const thumbnail = await makeThumbnail(request);
    const tookMs = Math.round(performance.now() - startedAtMs);
    // The flood's lines would push the console's address out of the terminal.
    if (tenant !== flooder) {
      console.log(`${id} attempt ${attempt}: ${thumbnail.width} wide in ${tookMs} ms`);
    }
    return { ...thumbnail, madeBy };
  },
);

runUntilSignal(() => thumbnails.close({ graceMs }));
console.log(`worker ${madeBy} takes work`);
