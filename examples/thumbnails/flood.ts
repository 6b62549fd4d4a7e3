/** Another customer, who floods the queue, and the counts that show what that does to a visitor. */
import type { FastifyInstance, FastifyRequest } from "fastify";
import type { Demand } from "spillway";
import type { Thumbnail, ThumbnailRequest } from "./gen/thumbnail_pb.ts";

export const flooder = "Megacorp";
const floodJobs = 1_000;

/** A PNG of 4 × 4 pixels. It takes no room in the queue, but enlarging it keeps a worker busy. */
const image = Buffer.from(
  "iVBORw0KGgoAAAANSUhEUgAAAAQAAAAECAIAAAAmkwkpAAAACXBIWXMAAAPoAAAD6AG1e1JrAAAAP0lEQVQI1wE0AMv/" +
    "AABu9phUKhokSIbeUADcgkIcEB5GiORa6pQAWDYuQGyyEowgzpZ4AHSKugRo5n4w/OLi/ARCFlGrdiz2AAAAAElFTkSu" +
    "QmCC",
  "base64",
);

/** @param userOf Who is signed in. A visitor who is not has no tenant. */
export function addFloodRoutes(
  app: FastifyInstance,
  demand: Demand<ThumbnailRequest, Thumbnail>,
  userOf: (request: FastifyRequest) => Promise<string | undefined>,
): void {
  app.post("/flood", async () => {
    const requests = Array.from({ length: floodJobs }, () => ({ image, width: 1_024 }));
    await demand.addMany(requests, { tenant: flooder });
    return { added: floodJobs };
  });
  app.get("/tenants", async (request) => {
    const visitor = (await userOf(request)) ?? "";
    const [own, other] = await Promise.all(
      [visitor, flooder].map((name) => demand.tenant(name).status()),
    );
    return { visitor: own, flooder: other };
  });
}
